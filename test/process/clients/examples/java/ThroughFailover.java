import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import java.time.Duration;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.function.LongSupplier;
import org.redisson.Redisson;
import org.redisson.config.Config;
import redis.clients.jedis.JedisSentinelPool;

/**
 * Three libraries count through Sentinel until the process is ended, and print each count or exception. The arguments are the
 * master's password, which may be empty, and the sentinels' addresses.
 */
public class ThroughFailover {
  private static final String MASTER = "orders";

  public static void main(String[] args) {
    String password = args[0].isEmpty() ? null : args[0];
    List<String> sentinels = Arrays.asList(args).subList(1, args.length);
    count("jedis", jedis(sentinels, password));
    count("lettuce", lettuce(sentinels, password));
    count("redisson", redisson(sentinels, password));
  }

  // Jedis 8 deprecates the pool, which most programs still use.
  @SuppressWarnings("deprecation")
  private static LongSupplier jedis(List<String> sentinels, String password) {
    var pool = new JedisSentinelPool(MASTER, new LinkedHashSet<>(sentinels), password);
    return () -> {
      try (var jedis = pool.getResource()) {
        return jedis.incr("jedis");
      }
    };
  }

  private static LongSupplier lettuce(List<String> sentinels, String password) {
    var master = RedisURI.builder().withSentinelMasterId(MASTER).withTimeout(Duration.ofSeconds(5));
    for (var sentinel : sentinels) master.withSentinel(RedisURI.create("redis://" + sentinel));
    if (password != null) master.withPassword(password.toCharArray());
    var commands = MasterReplica.connect(RedisClient.create(), StringCodec.UTF8, master.build()).sync();
    return () -> commands.incr("lettuce");
  }

  private static LongSupplier redisson(List<String> sentinels, String password) {
    var config = new Config().setPassword(password);
    // Ten times as often as by default, so a short run asks every sentinel.
    var servers = config.useSentinelServers().setMasterName(MASTER).setScanInterval(100);
    for (var sentinel : sentinels) servers.addSentinelAddress("redis://" + sentinel);
    var client = Redisson.create(config);
    var lock = client.getLock("lock");
    lock.lock();
    lock.unlock();
    return client.getAtomicLong("redisson")::incrementAndGet;
  }

  private static void count(String library, LongSupplier increment) {
    Runnable loop = () -> {
      for (;;) {
        try {
          Thread.sleep(10);
          System.out.println(library + " " + increment.getAsLong());
        } catch (InterruptedException | RuntimeException error) {
          System.out.println(library + " " + error);
        }
      }
    };
    new Thread(loop).start();
  }
}
