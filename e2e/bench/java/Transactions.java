import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Producers that commit transactions of one record in a row. Arguments: bootstrap, topic, partitions, seconds of
 * warm-up, seconds of each measurement, and the number of producers in each. A measurement prints `begin`, then a line
 * of JSON.
 */
public class Transactions {
    static String topic;
    static int partitions;

    public static void main(String[] args) throws Exception {
        topic = args[1];
        partitions = Integer.parseInt(args[2]);
        var counts = List.of(args).subList(5, args.length).stream().map(Integer::parseInt).toList();
        var producers = new ArrayList<KafkaProducer<byte[], byte[]>>();
        for (int number = 0; number < Collections.max(counts); number++) {
            Map<String, Object> settings =
                Map.of("bootstrap.servers", args[0], "transactional.id", "bench-" + number, "linger.ms", 0);
            var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
            producer.initTransactions();
            producers.add(producer);
        }
        int committed = run(producers, Integer.parseInt(args[3])).size();
        for (int count : counts) {
            System.out.println("begin");
            long began = System.nanoTime();
            var times = run(producers.subList(0, count), Integer.parseInt(args[4]));
            double seconds = (System.nanoTime() - began) / 1e9;
            Collections.sort(times);
            committed += times.size();
            System.out.println(
                "{\"count\": " + times.size() + ", \"seconds\": " + seconds + ", \"committed\": " + committed
                    + ", \"p50_ms\": " + times.get(times.size() / 2) / 1e6
                    + ", \"p99_ms\": " + times.get(times.size() * 99 / 100) / 1e6 + "}");
        }
        producers.forEach(KafkaProducer::close);
    }

    /** Returns the nanoseconds of each transaction, from its begin to the end of its commit. */
    static List<Long> run(List<KafkaProducer<byte[], byte[]>> producers, int seconds) throws Exception {
        long end = System.nanoTime() + seconds * 1_000_000_000L;
        var tasks = new ArrayList<Callable<List<Long>>>();
        producers.forEach(producer -> tasks.add(() -> commitUntil(producer, end)));
        var threads = Executors.newFixedThreadPool(tasks.size());
        var times = new ArrayList<Long>();
        try {
            for (var done : threads.invokeAll(tasks)) times.addAll(done.get());
        } finally {
            threads.shutdown();
        }
        return times;
    }

    static List<Long> commitUntil(KafkaProducer<byte[], byte[]> producer, long end) throws Exception {
        var times = new ArrayList<Long>();
        for (long began = System.nanoTime(); began < end; began = System.nanoTime()) {
            producer.beginTransaction();
            // The client's sender looks for unsent batches, and only then for a commit. If both arrive in between, the
            // commit overtakes its batch, and the coordinator refuses it.
            producer.send(new ProducerRecord<>(topic, times.size() % partitions, null, new byte[1024])).get();
            producer.commitTransaction();
            times.add(System.nanoTime() - began);
        }
        return times;
    }
}
