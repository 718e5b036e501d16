//! The control plane: etcd, API server, controllers, scheduler, DNS and the volume provisioner, in the network namespace of the machine.

use std::net::TcpStream;
use std::time::Duration;

use anyhow::Result;

use super::certificates::{Authority, Identity};
use super::folder::Folder;
use super::network::Family;
use super::process::{run, start, until};
use super::tools::Tools;

/// Credentials of the administrator. Components without an identity of their own use them, too.
const ADMIN: &str = "pki/admin.kubeconfig";

pub fn certificates(authority: &Authority<'_>, family: Family) -> Result<()> {
    let api = [
        "kubernetes",
        "kubernetes.default",
        "kubernetes.default.svc",
        "kubernetes.default.svc.cluster.local",
        "localhost",
        family.control_plane(),
        family.api_service(),
        "127.0.0.1",
    ];
    authority.issue(&Identity { file: "apiserver", user: "kube-apiserver", group: None, names: &api })?;
    authority.front_proxy()?.issue(&Identity {
        file: "front-proxy",
        user: "front-proxy",
        group: None,
        names: &["front-proxy"],
    })?;
    authority.issue(&Identity {
        file: "admin",
        user: "admin",
        group: Some("system:masters"),
        names: &["admin"],
    })
}

/// Starts all components and waits until the API server is ready.
pub fn bring_up(tools: &Tools, folder: &Folder) -> Result<()> {
    etcd(tools, folder)?;
    api_server(tools, folder)?;
    let ready = || {
        TcpStream::connect((folder.family().control_plane(), 6443)).is_ok()
            && kubectl(tools, folder, "get --raw /readyz").is_ok()
    };
    until("the API server is ready", Duration::from_secs(90), ready)?;
    controllers(tools, folder)?;
    folder.fill("Corefile", include_str!("../../../kubernetes/config/Corefile"), &[])?;
    start(folder, None, "coredns", &[&tools.program("coredns"), "-conf", "Corefile"])?;
    folder.fill("storage-class.yaml", include_str!("../../../kubernetes/config/storage-class.yaml"), &[])?;
    kubectl(tools, folder, "apply -f storage-class.yaml")?;
    let volumes = folder.in_memory("volumes")?;
    start(folder, None, "volumes", &[&tools.program("volumes"), ADMIN, &volumes.to_string_lossy()])
}

/// Runs kubectl as the administrator.
pub fn kubectl(tools: &Tools, folder: &Folder, words: &str) -> Result<String> {
    let kubeconfig = folder.join(ADMIN);
    let mut program =
        vec![tools.program("kubectl"), "--kubeconfig".into(), kubeconfig.to_string_lossy().into_owned()];
    program.extend(words.split_whitespace().map(|word| match word.strip_suffix(".yaml") {
        Some(_) => folder.join(word).to_string_lossy().into_owned(),
        None => word.to_owned(),
    }));
    run(&program)
}

fn etcd(tools: &Tools, folder: &Folder) -> Result<()> {
    let client = "http://127.0.0.1:2379";
    let program = [
        &tools.program("etcd"),
        "--data-dir=etcd",
        "--listen-client-urls",
        client,
        "--advertise-client-urls",
        client,
        "--listen-peer-urls=http://127.0.0.1:2380",
        // The data need not survive a crash of the machine.
        "--unsafe-no-fsync",
    ];
    start(folder, None, "etcd", &program)
}

fn api_server(tools: &Tools, folder: &Folder) -> Result<()> {
    let family = folder.family();
    let program = [
        &tools.program("kube-apiserver"),
        "--etcd-servers=http://127.0.0.1:2379",
        &format!("--bind-address={}", family.unspecified()),
        &format!("--advertise-address={}", family.control_plane()),
        "--secure-port=6443",
        "--client-ca-file=pki/ca.crt",
        "--tls-cert-file=pki/apiserver.crt",
        "--tls-private-key-file=pki/apiserver.key",
        "--service-account-key-file=pki/sa.pub",
        "--service-account-signing-key-file=pki/sa.key",
        "--service-account-issuer=https://kubernetes.default.svc",
        &format!("--service-cluster-ip-range={}", family.services()),
        "--authorization-mode=Node,RBAC",
        // OpenShift checks owner references, too. The tests imitate its user ids with a mutating policy.
        "--enable-admission-plugins=NodeRestriction,OwnerReferencesPermissionEnforcement",
        "--feature-gates=MutatingAdmissionPolicy=true",
        "--runtime-config=admissionregistration.k8s.io/v1beta1=true",
        "--allow-privileged=true",
        "--kubelet-client-certificate=pki/admin.crt",
        "--kubelet-client-key=pki/admin.key",
        "--kubelet-certificate-authority=pki/ca.crt",
        "--kubelet-preferred-address-types=InternalIP",
        "--requestheader-client-ca-file=pki/front-proxy-ca.crt",
        "--requestheader-allowed-names=front-proxy",
        "--requestheader-username-headers=X-Remote-User",
        "--requestheader-group-headers=X-Remote-Group",
        "--requestheader-extra-headers-prefix=X-Remote-Extra-",
        "--proxy-client-cert-file=pki/front-proxy.crt",
        "--proxy-client-key-file=pki/front-proxy.key",
        "--enable-aggregator-routing=true",
    ];
    start(folder, None, "kube-apiserver", &program)
}

fn controllers(tools: &Tools, folder: &Folder) -> Result<()> {
    let kubeconfig = format!("--kubeconfig={ADMIN}");
    let manager = [
        &tools.program("kube-controller-manager"),
        kubeconfig.as_str(),
        "--service-account-private-key-file=pki/sa.key",
        "--root-ca-file=pki/ca.crt",
        "--use-service-account-credentials=true",
        "--leader-elect=false",
        // The default is 40 s. Tests with lost nodes wait for it.
        "--node-monitor-grace-period=12s",
        "--controllers=*,bootstrapsigner,tokencleaner",
        "--cluster-signing-cert-file=pki/ca.crt",
        "--cluster-signing-key-file=pki/ca.key",
        "--flex-volume-plugin-dir=flex",
    ];
    start(folder, None, "kube-controller-manager", &manager)?;
    let scheduler = [
        &tools.program("kube-scheduler"),
        kubeconfig.as_str(),
        "--leader-elect=false",
        &format!("--authentication-kubeconfig={ADMIN}"),
        &format!("--authorization-kubeconfig={ADMIN}"),
    ];
    start(folder, None, "kube-scheduler", &scheduler)
}
