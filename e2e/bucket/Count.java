import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Produced;

/**
 * Counts the values of `words` exactly once, through a repartition topic.
 * Arguments: brokers, folder for the state, replication factor, and optionally a file with further settings.
 */
public class Count {
    public static void main(String[] arguments) throws Exception {
        var text = Serdes.String();
        var topology = new StreamsBuilder();
        topology.stream("words", Consumed.with(text, text))
            .groupBy((key, word) -> word, Grouped.with(text, text))
            .count()
            .toStream()
            .mapValues(count -> count.toString())
            .to("counts", Produced.with(text, text));

        var settings = new Properties();
        settings.putAll(Map.of(
            "application.id", "count",
            "bootstrap.servers", arguments[0],
            "state.dir", arguments[1],
            "processing.guarantee", "exactly_once_v2",
            "num.stream.threads", 2,
            "replication.factor", arguments[2],
            "statestore.cache.max.bytes", 0,
            "repartition.purge.interval.ms", 2000,
            "session.timeout.ms", 10000));
        if (arguments.length > 3) {
            settings.load(Files.newBufferedReader(Path.of(arguments[3])));
        }
        var streams = new KafkaStreams(topology.build(), settings);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
