import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * An idempotent producer and a consumer group with Kafka's default settings. Each line of input prints the figures since the last one, and
 * the end of the input ends the load. The program fails at the first error, and at the first record that is lost, doubled or out of order.
 */
public class MeasuredLoad {
    static final String TOPIC = "events";
    static final int PARTITIONS = 6, RECORDS_PER_SECOND = 5000, RECORD_BYTES = 1024;

    static volatile boolean stopping, flushed;
    static volatile long sent;
    static final long[] lastAcknowledgement = new long[PARTITIONS];
    static List<Long> latencies = new ArrayList<>();
    static long longestGap;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        new Thread(() -> produce(args[0])).start();
        new Thread(() -> consume(args[0])).start();
        var input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) report();
        stopping = true;
    }

    static void produce(String bootstrap) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "enable.idempotence", true);
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(TOPIC);
            for (long start = System.nanoTime(); !stopping; sent++) {
                while (System.nanoTime() - start < sent * (1_000_000_000 / RECORDS_PER_SECOND)) LockSupport.parkNanos(1_000_000);
                byte[] value = ByteBuffer.allocate(RECORD_BYTES).putLong(sent / PARTITIONS).array();
                long began = System.nanoTime();
                producer.send(new ProducerRecord<>(TOPIC, (int) (sent % PARTITIONS), null, value), (result, error) -> {
                    if (error != null) fail(error);
                    acknowledge(result.partition(), began);
                });
            }
        }
        flushed = true;
    }

    static void consume(String bootstrap) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", "load", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(TOPIC));
            long[] next = new long[PARTITIONS];
            for (long read = 0; !flushed || read < sent; ) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    long number = ByteBuffer.wrap(record.value()).getLong(), expected = next[record.partition()]++;
                    if (number != expected) throw new IllegalStateException("record " + number + " in place of " + expected + ": " + record);
                    if (++read == 8 * RECORDS_PER_SECOND) report(); // the warm-up is over
                }
            }
        }
    }

    static synchronized void acknowledge(int partition, long began) {
        long now = System.nanoTime(), last = lastAcknowledgement[partition];
        if (last != 0) longestGap = Math.max(longestGap, now - last);
        lastAcknowledgement[partition] = now;
        latencies.add(now - began);
    }

    static void report() {
        List<Long> all;
        long gap;
        synchronized (MeasuredLoad.class) {
            all = latencies;
            gap = longestGap;
            latencies = new ArrayList<>();
            longestGap = 0;
        }
        Collections.sort(all);
        double p99 = all.isEmpty() ? 0 : all.get(all.size() * 99 / 100) / 1e6;
        System.out.println("{\"records\": " + all.size() + ", \"p99_millis\": " + p99 + ", \"gap_millis\": " + gap / 1e6 + "}");
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
