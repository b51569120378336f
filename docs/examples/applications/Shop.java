import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.StringJoiner;
import java.util.concurrent.Executors;

/** A web service on HikariCP. Each request writes one row. */
public class Shop {
    public static void main(String[] arguments) throws IOException {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(jdbcUrl());
        pool.setUsername(System.getenv("PGUSER"));
        pool.setPassword(System.getenv("PGPASSWORD"));

        int port = Integer.parseInt(arguments[0]);
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        server.createContext("/", exchange -> order(pool, exchange));
        server.setExecutor(Executors.newCachedThreadPool());
        server.start();
    }

    /** Translates libpq's variables, which the JDBC driver does not read. */
    private static String jdbcUrl() {
        String[] hosts = System.getenv("PGHOST").split(",");
        String[] ports = System.getenv("PGPORT").split(",");
        StringJoiner servers = new StringJoiner(",");
        for (int index = 0; index < hosts.length; index++) {
            servers.add(hosts[index] + ":" + ports[index % ports.length]);
        }
        String url = "jdbc:postgresql://" + servers + "/" + System.getenv("PGDATABASE");
        return hosts.length > 1 ? url + "?targetServerType=primary" : url;
    }

    private static void order(HikariDataSource pool, HttpExchange exchange) throws IOException {
        try (Connection connection = pool.getConnection(); Statement statement = connection.createStatement()) {
            statement.execute("INSERT INTO shop_orders DEFAULT VALUES");
            exchange.sendResponseHeaders(204, -1);
        } catch (SQLException error) {
            System.err.println(error);
            exchange.sendResponseHeaders(500, -1);
        } finally {
            exchange.close();
        }
    }
}
