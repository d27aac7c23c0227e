import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's tools one after another in one JVM, so that only the first runs pay for compilation.
 * Each input line is a class of org.apache.kafka.tools and its arguments. The line "done" follows
 * the tool's output. A tool that fails ends the JVM.
 */
public class KafkaTools {
    public static void main(String[] unused) throws Exception {
        Exit.setExitProcedure((status, message) -> {
            if (status != 0) System.exit(status);
        });
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            Object arguments = Arrays.copyOfRange(words, 1, words.length);
            Class.forName("org.apache.kafka.tools." + words[0])
                .getMethod("main", String[].class).invoke(null, arguments);
            System.out.println("done");
        }
    }
}
