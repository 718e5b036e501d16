import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Copies `orders` to `shipments` exactly once. Each transaction is open for many rounds of a standby.
 * Arguments: a file with the client settings, the folder of the checkpoints, and optionally the one to resume from.
 */
final class FlinkCopy {
    public static void main(String[] arguments) throws Exception {
        var client = new Properties();
        client.load(Files.newBufferedReader(Path.of(arguments[0])));

        var settings = new Configuration();
        settings.setString("execution.checkpointing.interval", "20 s");
        settings.setString("execution.checkpointing.dir", Path.of(arguments[1]).toUri().toString());
        settings.setString("execution.checkpointing.num-retained", "100");
        settings.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        settings.setString("restart-strategy.type", "none");
        settings.setString("taskmanager.memory.managed.size", "8m");
        for (String host : new String[] {"rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host"}) {
            settings.setString(host, "127.0.0.1");
        }
        settings.setString("rest.bind-port", "0");
        if (arguments.length > 2) {
            settings.setString("execution.state-recovery.path", arguments[2]);
            settings.setString("execution.state-recovery.ignore-unclaimed-state", "true");
        }

        var source = KafkaSource.<String>builder()
            .setProperties(client)
            .setTopics("orders")
            .setGroupId("flink")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        var sink = KafkaSink.<String>builder()
            .setKafkaProducerConfig(client)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("flink")
            .setProperty("transaction.timeout.ms", "900000")
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                .setTopic("shipments")
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .build();

        var flink = StreamExecutionEnvironment.createLocalEnvironment(1, settings);
        var orders = flink.fromSource(source, WatermarkStrategy.noWatermarks(), "orders").uid("source");
        orders.sinkTo(sink).uid("sink for " + client.getProperty("bootstrap.servers")); // as the guide says
        flink.execute("copy");
    }
}
