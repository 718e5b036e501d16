import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Shipping {
    public static void main(String[] args) {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", "klamm:19092",
                "group.id", "shipping",
                "auto.offset.reset", "earliest",
                "enable.auto.commit", false);

        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("parcels"));

            // A service would repeat these three steps for ever.
            var records = consumer.poll(Duration.ofSeconds(30));
            records.forEach(record -> System.out.println("offset " + record.offset() + ": " + record.value()));
            consumer.commitSync();
        }
    }
}
