// A client for clients.py. Its arguments are a properties file for each way to log in. It sends
// each input line by each way, and prints "sent". At the end it waits for a re-authentication.
import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.serialization.StringSerializer;

public class Logins {
    record Token(String value, String principalName, long lifetimeMs, Long startTimeMs, Set<String> scope)
            implements OAuthBearerToken {}

    /** Signs tokens, as an identity provider would. */
    public static class Tokens implements AuthenticateCallbackHandler {
        Map<String, ?> options;

        public void configure(Map<String, ?> config, String mechanism, List<AppConfigurationEntry> jaas) {
            options = jaas.get(0).getOptions();
        }

        static String encode(byte[] data) {
            return Base64.getUrlEncoder().withoutPadding().encodeToString(data);
        }

        Token token() throws java.security.GeneralSecurityException {
            var user = (String) options.get("user");
            long now = System.currentTimeMillis();
            long expiry = now / 1000 + Long.parseLong((String) options.get("seconds"));
            var text = encode("{\"alg\":\"HS256\"}".getBytes()) + "."
                + encode("{\"sub\":\"%s\",\"exp\":%d}".formatted(user, expiry).getBytes());
            var mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(((String) options.get("secret")).getBytes(), "HmacSHA256"));
            return new Token(text + "." + encode(mac.doFinal(text.getBytes())), user, expiry * 1000, now, Set.of());
        }

        public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
            if (!(callbacks[0] instanceof OAuthBearerTokenCallback callback))
                throw new UnsupportedCallbackException(callbacks[0]);
            try {
                callback.token(token());
            } catch (java.security.GeneralSecurityException e) {
                throw new IllegalStateException(e);
            }
        }

        public void close() {}
    }

    static Properties read(String path) throws Exception {
        var config = new Properties();
        try (var file = new FileReader(path)) {
            config.load(file);
        }
        if ("OAUTHBEARER".equals(config.get("sasl.mechanism")))
            config.put("sasl.login.callback.handler.class", Tokens.class);
        return config;
    }

    static void reauthenticate(Properties config) throws Exception {
        config.put("sasl.jaas.config", config.getProperty("sasl.jaas.config").replace("3600", "3"));
        config.put("sasl.login.refresh.window.factor", "0.5");
        config.put("sasl.login.refresh.min.period.seconds", "0");
        config.put("sasl.login.refresh.buffer.seconds", "0");
        try (var admin = Admin.create(config)) {
            while (admin.metrics().entrySet().stream().noneMatch(metric ->
                    metric.getKey().name().equals("successful-reauthentication-total")
                    && (double) metric.getValue().metricValue() > 0)) {
                try {
                    admin.describeCluster().nodes().get();
                } catch (ExecutionException e) { // on a slow machine, a token may arrive too late
                    if (!(e.getCause() instanceof SaslAuthenticationException)
                        || !e.getMessage().contains("expired")) throw e;
                }
                Thread.sleep(100);
            }
        }
    }

    public static void main(String[] paths) throws Exception {
        var producers = new HashMap<String, KafkaProducer<String, String>>();
        for (var path : paths) {
            var config = read(path);
            producers.put(config.getProperty("client.id"),
                          new KafkaProducer<>(config, new StringSerializer(), new StringSerializer()));
        }
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            for (var each : producers.entrySet())
                each.getValue().send(new ProducerRecord<>("orders", each.getKey(), line)).get();
            System.out.println("sent");
        }
        producers.values().forEach(KafkaProducer::close);
        for (var path : paths)
            if (read(path).containsKey("sasl.login.callback.handler.class")) reauthenticate(read(path));
    }
}
