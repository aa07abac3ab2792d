import io.lettuce.core.ClientOptions;
import io.lettuce.core.ReadFrom;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SslOptions;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.Delay;
import java.io.File;
import java.time.Duration;
import java.util.Scanner;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.stream.Stream;

/** Lettuce's MasterReplica, by discovery and by a list of nodes: does its job for each line of input, and prints its count. */
public class Client {
  public static void main(String[] args) {
    var leader = RedisURI.create(args[0]);
    var followers = Stream.of(System.getenv("FOLLOWERS").split(" ")).map(RedisURI::create).toList();
    Logger.getLogger("").setLevel(Level.SEVERE);
    // By default the pause between attempts to reconnect grows to 30 s.
    var pause = Delay.constant(Duration.ofMillis(200));
    var client = RedisClient.create(ClientResources.builder().reconnectDelay(pause).build());
    if (leader.isSsl()) {
      var ssl = SslOptions.builder().trustManager(new File(System.getenv("SSL_CERT_FILE"))).build();
      client.setOptions(ClientOptions.builder().sslOptions(ssl).build());
    }
    var atLeader = MasterReplica.connect(client, StringCodec.UTF8, leader);
    var atFollower = MasterReplica.connect(client, StringCodec.UTF8, followers.get(0));
    var listed = MasterReplica.connect(client, StringCodec.UTF8, followers);
    atFollower.setReadFrom(ReadFrom.REPLICA);
    var key = "java:" + ProcessHandle.current().pid();
    for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
      try {
        var count = String.valueOf(atLeader.sync().incr(key));
        atFollower.sync().set(key + ":1", count);
        listed.sync().set(key + ":2", atFollower.sync().get(key + ":1"));
        System.out.println(listed.sync().get(key + ":2"));
      } catch (RuntimeException error) {
        System.out.println(error);
      }
    }
    System.exit(0);
  }
}
