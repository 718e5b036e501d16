import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public class OrderProducer {
    public static void main(String[] args) throws Exception {
        // acks=all and idempotence are the defaults
        Map<String, Object> settings = Map.of("bootstrap.servers", "localhost:9092");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            var written = producer.send(new ProducerRecord<>("orders", "ann", "bread")).get();
            System.out.println("partition " + written.partition() + ", offset " + written.offset());
        }
    }
}
