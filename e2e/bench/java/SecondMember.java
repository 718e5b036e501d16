import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Groups with the consumer protocol in which a second member joins the first. Arguments: bootstrap, topic, partitions,
 * and for each group the seconds between the first record of the first member and the start of the second. The groups
 * run side by side. Prints `begin`, then a line of JSON with the seconds until each second member had a record.
 */
public class SecondMember {
    static String bootstrap, topic;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        bootstrap = args[0];
        topic = args[1];
        start(() -> produce(Integer.parseInt(args[2])));
        join("warm-up").get(60, TimeUnit.SECONDS);
        System.out.println("begin");
        var results = new ArrayList<CompletableFuture<Double>>();
        for (int at = 3; at < args.length; at++) {
            String group = "group-" + at;
            var later = CompletableFuture.delayedExecutor(Integer.parseInt(args[at]), TimeUnit.SECONDS);
            results.add(join(group).thenComposeAsync(first -> join(group), later));
            Thread.sleep(300); // two clients that start together would wait for the CPU
        }
        var seconds = new ArrayList<Double>();
        for (var result : results) seconds.add(result.get(120, TimeUnit.SECONDS));
        System.out.println("{\"seconds\": " + seconds + "}");
        Runtime.getRuntime().halt(0);
    }

    /** Starts a member that reads until the end of the program. Completes with the seconds until its first record. */
    static CompletableFuture<Double> join(String group) {
        var first = new CompletableFuture<Double>();
        start(() -> {
            Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap, "group.id", group, "group.protocol", "consumer");
            var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
            long began = System.nanoTime();
            consumer.subscribe(List.of(topic));
            while (true) {
                if (!consumer.poll(Duration.ofMillis(100)).isEmpty()) first.complete((System.nanoTime() - began) / 1e9);
            }
        });
        return first;
    }

    /** Writes a record to each partition every 25 ms. */
    static void produce(int partitions) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        while (true) {
            for (int partition = 0; partition < partitions; partition++) {
                producer.send(new ProducerRecord<>(topic, partition, null, new byte[100]));
            }
            LockSupport.parkNanos(25_000_000);
        }
    }

    static void start(Runnable work) {
        var thread = new Thread(work);
        thread.setDaemon(true);
        thread.start();
    }
}
