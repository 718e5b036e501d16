import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** An application with the Java client. e2e/grey/everyday/applications.py describes its input and output. */
public class Application {
    /** It has its own thread, because `send` can block. */
    static class Sender {
        private final Executor thread = Executors.newSingleThreadExecutor();
        private final KafkaProducer<String, String> producer;

        Sender(Map<String, Object> settings) {
            producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        }

        void send(ProducerRecord<String, String> record) {
            thread.execute(() -> {
                try {
                    producer.send(record, (result, error) -> report(record.value(), error));
                } catch (RuntimeException error) {
                    report(record.value(), error);
                }
            });
        }
    }

    /** Commits each record in a transaction, together with an offset. */
    static class Committer {
        private final Executor thread = Executors.newSingleThreadExecutor();
        private KafkaProducer<String, String> producer;
        private ConsumerGroupMetadata group;

        void send(String bootstrap, String name, ProducerRecord<String, String> record) {
            thread.execute(() -> {
                try {
                    if (producer == null) {
                        start(bootstrap, name);
                    }
                    var offset = new OffsetAndMetadata(Long.parseLong(record.value()));
                    producer.beginTransaction();
                    producer.send(record);
                    producer.sendOffsetsToTransaction(Map.of(new TopicPartition(record.topic(), 0), offset), group);
                    producer.commitTransaction();
                    report(record.value(), null);
                } catch (RuntimeException error) {
                    report(record.value(), error);
                    producer.abortTransaction();
                }
            });
        }

        private void start(String bootstrap, String name) {
            Map<String, Object> member = Map.of("bootstrap.servers", bootstrap, "group.id", name);
            try (var consumer = new KafkaConsumer<>(member, new StringDeserializer(), new StringDeserializer())) {
                group = consumer.groupMetadata();
            }

            Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "transactional.id", name);
            producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
            producer.initTransactions();
        }
    }

    public static void main(String[] args) throws Exception {
        String bootstrap = args[0];
        var senders = Map.of(
            "Java", new Sender(Map.of("bootstrap.servers", bootstrap)),
            "Java/acks=1", new Sender(Map.of("bootstrap.servers", bootstrap, "acks", "1")));
        var committer = new Committer();

        System.out.println("ready");
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
            String[] words = line.split(" ");
            if (words[0].equals("send")) {
                var record = new ProducerRecord<String, String>(words[2], Integer.valueOf(words[3]), null, words[4]);
                if (words[1].equals("Java/exactly-once")) {
                    committer.send(bootstrap, words[5], record);
                } else {
                    senders.get(words[1]).send(record);
                }
            } else {
                new Thread(() -> consume(bootstrap, args[1], words[2], words[3], words[4])).start();
            }
        });
        System.exit(0);
    }

    static void consume(String bootstrap, String rack, String topic, String group, String member) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", group, "client.rack", rack);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));

        while (true) {
            try {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println("read " + member + " " + record.value());
                }
            } catch (RuntimeException error) {
                System.out.println("error " + member + " " + describe(error));
                LockSupport.parkNanos(Duration.ofSeconds(1).toNanos());
            }
        }
    }

    static void report(String value, Exception error) {
        System.out.println(error == null ? "ack " + value : "failed " + value + " " + describe(error));
    }

    static String describe(Exception error) {
        return error.toString().replace('\n', ' ');
    }
}
