# A cluster without passwords: people and workers log in at an identity provider (docs/guides/single-sign-on.md).
# Replace the URLs, and create the Secret of the two clients:
#   kubectl create secret generic sso --from-literal=console=SECRET --from-literal=connect=SECRET
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata:
  name: orders
spec:
  listeners:
    - name: clients
      port: 9092
      tls: {enabled: true}
      authentication: {type: oauth}
  authorization:
    enabled: true
    superUsers: ["Group:kafka-admins"]
  config:
    sasl.oauthbearer.jwks.endpoint.url: https://login.example.com/realms/shop/protocol/openid-connect/certs
    sasl.oauthbearer.expected.issuer: https://login.example.com/realms/shop
    sasl.oauthbearer.expected.audience: klamm
    sasl.oauthbearer.sub.claim.name: preferred_username
    klamm.oauth.groups.claim.name: groups
  registry: {}
  console:
    hosts: [kafka.example.com]
    oidc:
      issuerUrl: https://login.example.com/realms/shop
      clientId: klamm-console
      clientSecretRef: {name: sso, key: console}
  connect:
    native: {}
    oauth:
      tokenUrl: https://login.example.com/realms/shop/protocol/openid-connect/token
      clientId: klamm-connect
      clientSecretRef: {name: sso, key: connect}
      username: service-account-klamm-connect
