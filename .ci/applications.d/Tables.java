import java.io.IOException;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.Admin;
import org.apache.hadoop.hbase.client.ColumnFamilyDescriptorBuilder;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.client.Get;
import org.apache.hadoop.hbase.client.Put;
import org.apache.hadoop.hbase.client.Table;
import org.apache.hadoop.hbase.client.TableDescriptorBuilder;
import org.apache.hadoop.hbase.util.Bytes;

/** A client of HBase. "write" fills tables without end, and "read" prints the value in each table. */
public class Tables {
    static final byte[] KEY = Bytes.toBytes("k"); // of the row, the family and the column

    public static void main(String[] args) throws Exception {
        if (args[0].equals("write")) {
            write();
        } else {
            read();
        }
    }

    static void write() throws InterruptedException {
        for (int number = 1; ; number++) {
            TableName name = TableName.valueOf("t" + number);
            try (Connection hbase = ConnectionFactory.createConnection(); Admin admin = hbase.getAdmin(); Table table = hbase.getTable(name)) {
                admin.createTable(TableDescriptorBuilder.newBuilder(name).setColumnFamily(ColumnFamilyDescriptorBuilder.of(KEY)).build());
                table.put(new Put(KEY).addColumn(KEY, KEY, Bytes.toBytes(number)));
                System.out.println(number);
            } catch (IOException e) {
                System.err.println(number + ": " + e);
            }
            Thread.sleep(500);
        }
    }

    static void read() throws IOException {
        try (Connection hbase = ConnectionFactory.createConnection(); Admin admin = hbase.getAdmin()) {
            for (TableName name : admin.listTableNames()) {
                try (Table table = hbase.getTable(name)) {
                    byte[] value = table.get(new Get(KEY)).value();
                    if (value != null) {
                        System.out.println(Bytes.toInt(value));
                    }
                }
            }
        }
    }
}
