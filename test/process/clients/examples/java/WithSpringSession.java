import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.data.redis.listener.ChannelTopic;
import org.springframework.data.redis.listener.RedisMessageListenerContainer;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.session.data.redis.RedisIndexedSessionRepository;
import org.springframework.session.data.redis.config.ConfigureNotifyKeyspaceEventsAction;
import org.springframework.session.events.SessionExpiredEvent;

/** Spring Session's indexed mode, wired as its annotation does it for a web application. The argument is a node's port. */
public class WithSpringSession {
  public static void main(String[] args) throws Exception {
    var connections = new LettuceConnectionFactory("127.0.0.1", Integer.parseInt(args[0]));
    connections.start();
    new ConfigureNotifyKeyspaceEventsAction().configure(connections.getConnection());
    var template = new RedisTemplate<String, Object>();
    template.setKeySerializer(RedisSerializer.string());
    template.setHashKeySerializer(RedisSerializer.string());
    template.setConnectionFactory(connections);
    template.afterPropertiesSet();

    var sessions = new RedisIndexedSessionRepository(template);
    var expired = new CompletableFuture<Session>();
    sessions.setApplicationEventPublisher(
        event -> {
          if (event instanceof SessionExpiredEvent expiry) expired.complete(expiry.getSession());
        });
    var listeners = new RedisMessageListenerContainer();
    listeners.setConnectionFactory(connections);
    listeners.addMessageListener(sessions, new ChannelTopic(sessions.getSessionExpiredChannel()));
    listeners.afterPropertiesSet();
    listeners.start();
    try {
      use(sessions);
      String name = FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;
      System.out.println(expired.get(20, TimeUnit.SECONDS).<String>getAttribute(name));
    } finally {
      listeners.destroy();
      connections.destroy();
    }
  }

  private static <S extends Session> void use(FindByIndexNameSessionRepository<S> sessions) {
    S session = sessions.createSession();
    session.setAttribute(FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME, "zoe");
    sessions.save(session);
    System.out.println(sessions.findByPrincipalName("zoe").size());
    session.setMaxInactiveInterval(Duration.ofSeconds(1));
    sessions.save(session);
  }
}
