import org.apache.solr.embedded.JettyConfig;
import org.apache.solr.embedded.JettySolrRunner;

/** Runs a node of Solr with a home folder and a port. Maven Central has Solr's server, but not its start script. */
public class SolrNode {
    public static void main(String[] args) throws Exception {
        JettyConfig config = JettyConfig.builder().setPort(Integer.parseInt(args[1])).setContext("/solr").stopAtShutdown(true).build();
        new JettySolrRunner(args[0], config).start();
    }
}
