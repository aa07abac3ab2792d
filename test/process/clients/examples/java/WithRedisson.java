import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.ExpiredObjectListener;
import org.redisson.api.FunctionMode;
import org.redisson.api.FunctionResult;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

/** Redisson's first examples of functions, of maps whose entries expire, and of listeners. The argument is a node's port. */
public class WithRedisson {
  public static void main(String[] args) throws Exception {
    Config config = new Config();
    config.useSingleServer().setAddress("redis://127.0.0.1:" + args[0]);
    RedissonClient client = Redisson.create(config);
    try {
      var functions = client.getFunction(StringCodec.INSTANCE);
      functions.load("lib", "redis.register_function('first', function(keys, args) return args[1] end)");
      System.out.println(functions.<String>call(FunctionMode.WRITE, "first", FunctionResult.VALUE, List.of(), "called"));

      var map = client.<String, String>getMapCacheNative("map");
      map.put("key", "kept", Duration.ofMinutes(10));
      System.out.println(map.remainTimeToLive("key") > 0 ? map.get("key") : "no expiry");

      var expired = new CompletableFuture<String>();
      var bucket = client.<String>getBucket("expiring");
      bucket.addListener((ExpiredObjectListener) expired::complete);
      bucket.set("value", Duration.ofMillis(200));
      System.out.println(expired.get(20, TimeUnit.SECONDS));
    } finally {
      client.shutdown();
    }
  }
}
