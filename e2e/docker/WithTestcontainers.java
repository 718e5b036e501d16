import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image with Testcontainers, and runs the arguments with the address of the broker in KLAMM_BOOTSTRAP. */
public class WithTestcontainers {
    public static void main(String[] command) throws Exception {
        var image = DockerImageName.parse("localhost/klamm-broker");
        try (var kafka = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"))) {
            kafka.start();
            run(command, kafka.getBootstrapServers());
        }
        try (var kafka = new ConfluentKafkaContainer(image.asCompatibleSubstituteFor("confluentinc/cp-kafka"))) {
            kafka.start();
            run(command, kafka.getBootstrapServers());
        }
    }

    static void run(String[] command, String address) throws Exception {
        var process = new ProcessBuilder(command).inheritIO();
        process.environment().put("KLAMM_BOOTSTRAP", address);
        if (process.start().waitFor() != 0) throw new AssertionError("the command has failed");
    }
}
