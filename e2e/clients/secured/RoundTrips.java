import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** For each line "ADDRESS TOPIC GROUP", writes and reads a record with client.properties. Prints the record, or the exception with its causes. */
public class RoundTrips {
    public static void main(String[] args) {
        var input = new Scanner(System.in);
        while (input.hasNextLine()) {
            var words = input.nextLine().split(" ", 3);
            try {
                System.out.println("result: " + roundTrip(words[0], words[1], words[2]));
            } catch (Exception error) {
                var causes = new StringBuilder();
                for (Throwable cause = error; cause != null; cause = cause.getCause()) {
                    causes.append(cause).append("; ");
                }
                System.out.println("result: " + causes);
            }
        }
    }

    static String roundTrip(String address, String topic, String group) throws Exception {
        var settings = new Properties();
        try (var file = new FileReader("client.properties")) {
            settings.load(file);
        }
        settings.put("bootstrap.servers", address);
        // An idempotent producer without permissions gets one of two errors, depending on the order of its requests.
        settings.put("enable.idempotence", "false");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(topic, "hello")).get();
        }
        settings.put("group.id", group);
        settings.put("auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            return consumer.poll(Duration.ofMinutes(1)).iterator().next().value();
        }
    }
}
