import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

/** Writes the content of 7ba732f.tar.gz. The arguments are a PLAINTEXT and a SASL_PLAINTEXT address. */
public class Fill {
    static final TopicPartition COMPACTED = new TopicPartition("compacted", 0);

    public static void main(String[] addresses) throws Exception {
        Map<String, Object> plain = Map.of("bootstrap.servers", addresses[0]);
        try (Admin admin = Admin.create(plain)) {
            writeSecurity(admin);
            Map<String, String> config = Map.of("cleanup.policy", "compact", "segment.ms", "1000",
                "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "3153600000000");
            admin.createTopics(List.of(new NewTopic("compacted", 1, (short) 1).configs(config))).all().get();
            writeRecords(plain);
            admin.alterConsumerGroupOffsets("readers", Map.of(COMPACTED, new OffsetAndMetadata(295))).all().get();
        }
        waitForCompaction(plain);
        String login = "org.apache.kafka.common.security.scram.ScramLoginModule required username=ann password=pencil;";
        try (Admin ann = Admin.create(Map.of("bootstrap.servers", addresses[1], "security.protocol", "SASL_PLAINTEXT",
                "sasl.mechanism", "SCRAM-SHA-512", "sasl.jaas.config", login))) {
            ann.createDelegationToken().delegationToken().get();
        }
    }

    static void writeSecurity(Admin admin) throws Exception {
        var scram = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096);
        admin.alterUserScramCredentials(List.of(new UserScramCredentialUpsertion("ann", scram, "pencil"))).all().get();
        admin.createAcls(List.of(
            new AclBinding(new ResourcePattern(ResourceType.TOPIC, "comp", PatternType.PREFIXED),
                new AccessControlEntry("User:ann", "*", AclOperation.READ, AclPermissionType.ALLOW)),
            new AclBinding(new ResourcePattern(ResourceType.GROUP, "readers", PatternType.LITERAL),
                new AccessControlEntry("User:bob", "192.0.2.1", AclOperation.ALL, AclPermissionType.DENY))
        )).all().get();
        var rate = new ClientQuotaAlteration.Op("producer_byte_rate", 123456.0);
        var ann = new ClientQuotaEntity(Map.of(ClientQuotaEntity.USER, "ann"));
        admin.alterClientQuotas(List.of(new ClientQuotaAlteration(ann, List.of(rate)))).all().get();
    }

    /** 300 values for ten keys, a tombstone, and a later record that closes their segment. */
    static void writeRecords(Map<String, Object> plain) throws Exception {
        try (var producer = new KafkaProducer<>(plain, new StringSerializer(), new StringSerializer())) {
            for (int number = 0; number < 300; number++) {
                producer.send(new ProducerRecord<>("compacted", "k" + number % 10, "v" + number));
            }
            producer.send(new ProducerRecord<>("compacted", "k0", null)).get();
            Thread.sleep(1500); // segment.ms
            producer.send(new ProducerRecord<>("compacted", "last", "end")).get();
        }
    }

    static void waitForCompaction(Map<String, Object> plain) {
        try (var consumer = new KafkaConsumer<>(plain, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(COMPACTED));
            for (long first = 0; first != 291; ) {
                consumer.seek(COMPACTED, 0);
                var records = consumer.poll(Duration.ofSeconds(1)).records(COMPACTED);
                first = records.isEmpty() ? 0 : records.get(0).offset();
            }
        }
    }
}
