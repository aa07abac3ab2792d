import io.lettuce.core.RedisURI;
import io.lettuce.core.ScanIterator;
import io.lettuce.core.SslOptions;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import java.io.File;
import java.util.logging.Level;
import java.util.logging.Logger;

/** Lettuce's RedisClusterClient: counts the keys, publishes, and flushes all masters. */
public class Count {
  public static void main(String[] args) {
    var seed = RedisURI.create(args[0]);
    Logger.getLogger("").setLevel(Level.SEVERE);
    var client = RedisClusterClient.create(seed);
    if (seed.isSsl()) {
      var ssl = SslOptions.builder().trustManager(new File(System.getenv("SSL_CERT_FILE"))).build();
      client.setOptions(ClusterClientOptions.builder().sslOptions(ssl).build());
    }
    var commands = client.connect().sync();
    System.out.printf(
        "{\"size\":%d,\"scanned\":%d,\"listed\":%d,\"receivers\":%d}",
        commands.dbsize(),
        ScanIterator.scan(commands).stream().count(),
        commands.keys("*").size(),
        commands.publish("news", "hello"));
    commands.flushall();
    System.exit(0);
  }
}
