// A source connector for connect.py. It writes 0, 1, 2 and so on to the topic "numbers", up to the
// size of the file that its setting "limit" names.
import java.io.File;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

public class Numbers extends SourceConnector {
    private Map<String, String> config;

    public String version() { return "1"; }
    public ConfigDef config() { return new ConfigDef(); }
    public void start(Map<String, String> given) { config = given; }
    public void stop() {}
    public Class<Counter> taskClass() { return Counter.class; }
    public List<Map<String, String>> taskConfigs(int most) { return List.of(config); }

    public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> given) {
        return ExactlyOnceSupport.SUPPORTED;
    }

    public static class Counter extends SourceTask {
        private static final Map<String, String> SOURCE = Map.of("source", "only");
        private File limit;
        private long next;

        public String version() { return "1"; }
        public void stop() {}

        public void start(Map<String, String> config) {
            Map<String, Object> stored = context.offsetStorageReader().offset(SOURCE);
            next = stored == null ? 0 : (Long) stored.get("next");
            limit = new File(config.get("limit"));
        }

        public List<SourceRecord> poll() throws InterruptedException {
            var records = new ArrayList<SourceRecord>();
            Thread.sleep(20);
            for (; records.size() < 10 && next < limit.length(); next++)
                records.add(new SourceRecord(SOURCE, Map.of("next", next + 1), "numbers",
                                             Schema.STRING_SCHEMA, Long.toString(next)));
            return records;
        }
    }
}
