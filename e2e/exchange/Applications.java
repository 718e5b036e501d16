import java.io.FileReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

/**
 * A transactional writer and a reader for each kind of group in the arguments. None handles an error: the first one
 * ends the process. Each prints "@ WHO PARTITION OFFSET VALUE" for the records of the topic ledger.
 */
public class Applications {
    static final Duration POLL = Duration.ofSeconds(1);
    static final StringDeserializer TEXT = new StringDeserializer();

    public static void main(String[] kinds) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        if (List.of(kinds).contains("share")) configureShareGroup();
        for (String kind : kinds) {
            Properties settings = settings();
            new Thread(() -> {
                switch (kind) {
                    case "share" -> share(settings);
                    case "streams" -> copy(settings);
                    default -> consume(kind, settings);
                }
            }).start();
        }
        write(settings());
    }

    static <T> T fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
        return null;
    }

    static Properties settings() throws Exception {
        Properties settings = new Properties();
        settings.load(new FileReader("client.properties"));
        return settings;
    }

    /** Each transaction has its number in all partitions of ledger, and in state. One in four is aborted. */
    static void write(Properties settings) throws Exception {
        settings.put("transactional.id", "writer");
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        for (int number = 0; !Files.exists(Path.of("stop")); number++) {
            String value = String.valueOf(number);
            List<Future<RecordMetadata>> sent = new ArrayList<>();
            producer.beginTransaction();
            for (int partition = 0; partition < 3; partition++) {
                sent.add(producer.send(new ProducerRecord<>("ledger", partition, null, value)));
            }
            producer.send(new ProducerRecord<>("state", String.valueOf(number % 7), value)).get();
            for (var one : sent) one.get();

            // the pause is inside, so that most stops of a node meet an open transaction
            Thread.sleep(300);
            if (number % 4 == 3) {
                producer.abortTransaction();
                continue;
            }
            producer.commitTransaction();
            for (var one : sent) print("writer", one.get().partition(), one.get().offset(), value);
        }
        System.out.println("the writer has stopped");
    }

    static void consume(String protocol, Properties settings) {
        settings.putAll(Map.of("group.id", protocol, "group.protocol", protocol, "enable.auto.commit", "false"));
        settings.putAll(Map.of("auto.offset.reset", "earliest", "isolation.level", "read_committed"));
        var consumer = new KafkaConsumer<>(settings, TEXT, TEXT);
        consumer.subscribe(List.of("ledger"));
        while (true) {
            var records = consumer.poll(POLL);
            if (!records.isEmpty()) consumer.commitSync();
            print(protocol, records);
        }
    }

    static void configureShareGroup() throws Exception {
        var values = Map.of("share.auto.offset.reset", "earliest", "share.isolation.level", "read_committed");
        List<AlterConfigOp> changes = new ArrayList<>();
        var set = AlterConfigOp.OpType.SET;
        values.forEach((name, value) -> changes.add(new AlterConfigOp(new ConfigEntry(name, value), set)));
        try (Admin admin = Admin.create(settings())) {
            var group = new ConfigResource(ConfigResource.Type.GROUP, "share");
            admin.incrementalAlterConfigs(Map.of(group, changes)).all().get();
        }
    }

    /** Prints "accepted" for the records whose acknowledgement is confirmed. Only the others may come again. */
    static void share(Properties settings) {
        settings.put("group.id", "share");
        var consumer = new KafkaShareConsumer<>(settings, TEXT, TEXT);
        consumer.subscribe(List.of("ledger"));
        while (true) {
            var records = consumer.poll(POLL);
            print("share", records);
            consumer.commitSync().forEach((partition, error) -> {
                if (error.isPresent()) return;
                for (var one : records.records(partition.topicPartition())) {
                    print("accepted", one.partition(), one.offset(), one.value());
                }
            });
        }
    }

    static void copy(Properties settings) {
        settings.putAll(Map.of("application.id", "streams", "group.protocol", "streams", "state.dir", "state"));
        settings.putAll(Map.of("processing.guarantee", "exactly_once_v2", "commit.interval.ms", "1000"));
        settings.put("producer.transaction.timeout.ms", "60000");
        if (Boolean.getBoolean("static")) settings.put("group.instance.id", "copier");
        var builder = new StreamsBuilder();
        builder.stream("ledger", Consumed.with(Serdes.String(), Serdes.String()))
                .peek((key, value) -> print("streams", -1, -1, value))
                .to("copy", Produced.with(Serdes.String(), Serdes.String()));
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(Applications::fail);
        streams.start();
    }

    static void print(String who, ConsumerRecords<String, String> records) {
        records.forEach(one -> print(who, one.partition(), one.offset(), one.value()));
    }

    static void print(String who, int partition, long offset, String value) {
        System.out.println("@ " + who + " " + partition + " " + offset + " " + value);
    }
}
