import io.debezium.transforms.ExtractNewRecordState;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;

/** Takes a message's key and value from each two arguments, and prints the row that a sink gets. An empty value is a tombstone. */
void main(String[] words) {
  var keys = new JsonConverter();
  var values = new JsonConverter();
  keys.configure(Map.of(), true);
  values.configure(Map.of(), false);
  var unwrap = new ExtractNewRecordState<SinkRecord>();
  unwrap.configure(Map.of());
  for (int at = 0; at < words.length; at += 2) {
    var key = keys.toConnectData("topic", words[at].getBytes());
    var value = values.toConnectData("topic", words[at + 1].isEmpty() ? null : words[at + 1].getBytes());
    var row = unwrap.apply(new SinkRecord("topic", 0, key.schema(), key.value(), value.schema(), value.value(), at));
    if (row != null) IO.println(row.key() + " " + row.value());
  }
}
