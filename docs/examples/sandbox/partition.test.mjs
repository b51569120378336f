import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { createInterface } from "node:readline";
import test from "node:test";

/** Sends a request to the sandbox, and returns its answer. */
async function netsplit(request, fields = {}) {
  const socket = connect(process.env.NETSPLIT_SANDBOX);
  socket.end(JSON.stringify({ request, ...fields }) + "\n");
  const [line] = await once(createInterface(socket), "line");
  const answer = JSON.parse(line);
  if (answer.error) throw new Error(answer.error);
  return answer;
}

test("b loses a, and gets it back", async (t) => {
  const a = await netsplit("node", { name: "a", ports: [7001] });
  const b = await netsplit("node", { name: "b" });
  t.after(async () => {
    await netsplit("heal");
    for (const name of ["a", "b"]) await netsplit("remove", { name });
  });
  const script = (node, text) => [node.command[0], [...node.command.slice(1), process.execPath, "-e", text]];
  const server = spawn(...script(a, "net.createServer((peer) => peer.end()).listen(7001, '127.0.0.1', () => console.log())"));
  await once(server.stdout, "data");
  const connects = () => spawnSync(...script(b, "net.connect(7001, 'localhost').resume()")).status === 0;

  await netsplit("partition", { topology: ["edge", "a", "b"], options: ["--action", "reset"] });
  assert.equal(connects(), false);
  assert.ok((await netsplit("heal")).hits > 0);
  assert.equal(connects(), true);
});
