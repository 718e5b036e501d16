// Confluent's AvroConverter for Kafka Connect, as Pulsar's jar has it, with the commands of Serializers.java.
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaBuilder;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.errors.ConnectException;
import org.apache.pulsar.kafka.shade.io.confluent.connect.avro.AvroConverter;
import org.apache.pulsar.kafka.shade.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;

public class Converter {
    static final Schema CUSTOMER =
        SchemaBuilder.struct().name("shop.Customer").field("name", Schema.STRING_SCHEMA).build();

    static final String PASSWORD = "only-certificates";

    /** This release reads no PEM. */
    static String trustStore() throws Exception {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        try (var pem = new FileInputStream(System.getenv("REGISTRY_CA")); var file = new FileOutputStream("ca.p12")) {
            store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(pem));
            store.store(file, PASSWORD.toCharArray());
        }
        return "ca.p12";
    }

    static AvroConverter converter() throws Exception {
        Map<String, String> settings = new HashMap<>(Map.of("schema.registry.url", System.getenv("REGISTRY_URL")));
        String login = System.getenv("REGISTRY_LOGIN");
        if (!login.isEmpty()) {
            settings.putAll(Map.of(
                "basic.auth.credentials.source", "USER_INFO", "basic.auth.user.info", login,
                "schema.registry.ssl.truststore.type", "PKCS12",
                "schema.registry.ssl.truststore.password", PASSWORD,
                "schema.registry.ssl.truststore.location", trustStore()));
        }
        AvroConverter converter = new AvroConverter();
        converter.configure(settings, false);
        return converter;
    }

    static SchemaBuilder order() {
        return SchemaBuilder.struct().name("shop.Order").field("id", Schema.INT32_SCHEMA).field("customer", CUSTOMER);
    }

    static Struct value(Schema order) {
        return new Struct(order).put("id", 7).put("customer", new Struct(CUSTOMER).put("name", "Ann"));
    }

    /** Writes as a source whose table gets an optional column, and then a required one. */
    static void write(AvroConverter converter, String topic) throws Exception {
        Schema first = order().build();
        byte[] record = converter.fromConnectData(topic, first, value(first));
        Schema optional = order().field("note", Schema.OPTIONAL_STRING_SCHEMA).build();
        byte[] evolved = converter.fromConnectData(topic, optional, value(optional).put("note", "gift"));
        Struct read = (Struct) converter().toConnectData(topic, evolved).value();
        if (!"gift".equals(read.get("note")) || read.schema().version() != 2) {
            throw new AssertionError("version " + read.schema().version() + " was read as " + read);
        }
        try {
            Schema required = order().field("total", Schema.INT64_SCHEMA).build();
            converter.fromConnectData(topic, required, value(required).put("total", 1L));
            throw new AssertionError("an incompatible schema was registered");
        } catch (ConnectException refusal) {
            Throwable cause = refusal;
            while (cause.getCause() != null) cause = cause.getCause();
            if (!(cause instanceof RestClientException answer && answer.getStatus() == 409)) throw refusal;
        }
        System.out.println(topic + " " + HexFormat.of().formatHex(record));
    }

    public static void main(String[] arguments) throws Exception {
        AvroConverter converter = converter();
        if (arguments[0].equals("write")) {
            write(converter, arguments[1] + "-avro");
            return;
        }
        for (Scanner words = new Scanner(System.in); words.hasNext(); ) {
            String topic = words.next();
            Struct order = (Struct) converter.toConnectData(topic, HexFormat.of().parseHex(words.next())).value();
            System.out.println(topic + " " + order.get("id") + " " + order.getStruct("customer").get("name"));
        }
    }
}
