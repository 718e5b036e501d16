import org.apache.kafka.common.protocol.Errors;

/** Prints each error code of Apache Kafka, and the text that clients show if a response has no message. */
public class DefaultMessages {
    public static void main(String[] arguments) {
        for (Errors error : Errors.values()) {
            if (error != Errors.NONE) {
                System.out.println(error.code() + " " + error.message());
            }
        }
    }
}
