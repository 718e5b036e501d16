import java.io.ByteArrayInputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Prints each chain of this folder with the roles in which Java's trust manager accepts it. */
public class Verdicts {
    public static void main(String[] arguments) throws Exception {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        for (X509Certificate trusted : read(Path.of("trust.pem"))) {
            store.setCertificateEntry("entry" + store.size(), trusted);
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
        factory.init(store);
        X509TrustManager manager = (X509TrustManager) factory.getTrustManagers()[0];
        for (Path file : Files.list(Path.of("")).sorted().toList()) {
            if (file.toString().endsWith(".pem") && !file.toString().equals("trust.pem")) {
                X509Certificate[] chain = read(file);
                String client = accepts(() -> manager.checkClientTrusted(chain, "UNKNOWN")) ? " client" : "";
                String server = accepts(() -> manager.checkServerTrusted(chain, "UNKNOWN")) ? " server" : "";
                System.out.println(file.toString().replace(".pem", ":") + client + server);
            }
        }
    }

    interface Check {
        void run() throws CertificateException;
    }

    static boolean accepts(Check check) {
        try {
            check.run();
            return true;
        } catch (CertificateException refusal) {
            return false;
        }
    }

    static X509Certificate[] read(Path file) throws Exception {
        byte[] text = Files.readString(file).split("-----BEGIN PRIVATE")[0].getBytes();
        CertificateFactory factory = CertificateFactory.getInstance("X.509");
        return factory.generateCertificates(new ByteArrayInputStream(text)).toArray(X509Certificate[]::new);
    }
}
