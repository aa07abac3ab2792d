import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SslOptions;
import java.io.File;
import java.util.Scanner;
import java.util.logging.Level;
import java.util.logging.Logger;

/** Lettuce, with the nodes as its sentinels: counts for each line of input, and prints its count. */
public class WithSentinel {
  public static void main(String[] args) {
    var leader = RedisURI.create(args[0]);
    var master = RedisURI.builder().withSentinelMasterId("mymaster").withAuthentication(leader).withSsl(leader);
    master.withSentinel(leader);
    for (var follower : System.getenv("FOLLOWERS").split(" ")) master.withSentinel(RedisURI.create(follower));
    Logger.getLogger("").setLevel(Level.SEVERE);
    var client = RedisClient.create();
    if (leader.isSsl()) {
      var ssl = SslOptions.builder().trustManager(new File(System.getenv("SSL_CERT_FILE"))).build();
      client.setOptions(ClientOptions.builder().sslOptions(ssl).build());
    }
    var commands = client.connect(master.build()).sync();
    var key = "java:" + ProcessHandle.current().pid();
    for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
      try {
        System.out.println(commands.incr(key));
      } catch (RuntimeException error) {
        System.out.println(error);
      }
    }
    System.exit(0);
  }
}
