// A producer and several groups on the topic `payments`, with default settings and without any handling of errors.
// Each prints its name and the value of each record. Groups stop reading while the file of the second argument exists.

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Payments {
    static final String TOPIC = "payments";
    static final Duration POLL = Duration.ofMillis(300);
    static final StringDeserializer TEXT = new StringDeserializer();

    static String bootstrap;
    static Path pause;

    public static void main(String[] arguments) throws InterruptedException {
        bootstrap = arguments[0];
        pause = Path.of(arguments[1]);
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });

        var cooperative = CooperativeStickyAssignor.class.getName();
        new Thread(() -> consume("java-static", "group.instance.id", "one")).start();
        new Thread(() -> consume("java-sync", "enable.auto.commit", "false")).start();
        new Thread(() -> consume("java-cooperative", "partition.assignment.strategy", cooperative)).start();
        new Thread(() -> consume("java-848", "group.protocol", "consumer")).start();
        new Thread(Payments::share).start();

        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (int number = 0; ; number++) {
            var value = "java-" + number;
            producer.send(new ProducerRecord<>(TOPIC, value, value), (metadata, error) -> {
                if (error == null) System.out.println("acknowledged " + value);
            });
            Thread.sleep(50);
        }
    }

    static Map<String, Object> settings(String group) {
        return new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", group));
    }

    static void consume(String group, String setting, String value) {
        var settings = settings(group);
        settings.put(setting, value);
        var consumer = new KafkaConsumer<>(settings, TEXT, TEXT);
        consumer.subscribe(List.of(TOPIC));

        while (true) {
            if (Files.exists(pause)) consumer.pause(consumer.assignment());
            else consumer.resume(consumer.paused());

            var records = consumer.poll(POLL);
            records.forEach(record -> System.out.println(group + " " + record.value()));
            if (group.equals("java-sync") && !records.isEmpty()) consumer.commitSync();
        }
    }

    static void share() {
        var consumer = new KafkaShareConsumer<>(settings("java-share"), TEXT, TEXT);
        consumer.subscribe(List.of(TOPIC));

        while (true) {
            if (Files.exists(pause)) LockSupport.parkNanos(POLL.toNanos());
            else consumer.poll(POLL).forEach(record -> System.out.println("java-share " + record.value()));
        }
    }
}
