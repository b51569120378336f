// @ts-check
// A web service on the pool of node-postgres. Each request writes one row.

const http = require("node:http");
const { Pool } = require("pg");

// The pool reads the route and the login from PGHOST and the other variables.
const pool = new Pool();

/** @param {unknown} error */
function log(error) {
  console.error(String(error));
}

/**
 * @param {http.IncomingMessage} _request
 * @param {http.ServerResponse} response
 * @returns {Promise<void>}
 */
async function order(_request, response) {
  try {
    await pool.query("INSERT INTO shop_orders DEFAULT VALUES");
    response.writeHead(204).end();
  } catch (error) {
    log(error);
    response.writeHead(500).end();
  }
}

// Without a listener, the process ends when the server closes an idle connection.
pool.on("error", log);
http.createServer(order).listen(Number(process.argv[2]), "127.0.0.1");
