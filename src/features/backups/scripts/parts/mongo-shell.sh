# The steps of a load that need MongoDB's shell. Images before version 5 have only the one called mongo.

shell=$(command -v mongosh || command -v mongo)

in_shell() {
  [ -n "$shell" ] || { echo 'the image has neither mongosh nor mongo, which the load into a replica set needs' >&2; return 1; }
  HOME=$work LOAD_USER=$user LOAD_PASSWORD=$password LOAD_MEMBER=$member LOAD_SET=$server_set LOAD_PORT=${server_port:-27017} \
    "$shell" --quiet --norc --port "${server_port:-27017}" --eval "$connect $1; quit(0)" </dev/null >&2
}

connect='
const given = (name) => (typeof process === "undefined" ? _getEnv(name) : process.env[name]);
const admin = db.getSiblingDB("admin"), local = db.getSiblingDB("local");
function ask(database, command) {
  const answer = database.runCommand(command);
  if (!answer.ok || answer.writeErrors) throw new Error(JSON.stringify(answer));
  return answer;
}
if (given("LOAD_USER")) admin.auth(given("LOAD_USER"), given("LOAD_PASSWORD"));
const options = ask(admin, { getCmdLineOpts: 1 }).parsed.replication || {};
const running = options.replSetName || options.replSet;
const name = (running || given("LOAD_SET")).split("/")[0];'

# Without a network, the server knows itself only as localhost.
initiate_set='
ask(admin, { replSetInitiate: { _id: name, members: [{ _id: 0, host: "localhost:" + given("LOAD_PORT") }] } });
for (let tries = 0; tries < 600 && !ask(admin, { isMaster: 1 }).ismaster; tries++) sleep(200)'

# Stores the configuration that the server reads at its next start. With an empty oplog, it would wait for another member
# to copy from. The size of the oplog is MongoDB's default: 5% of the free space, from 990 MiB to 50 GiB. Even root needs
# a role to remove the configuration with localhost.
configure_set='
if (running) {
  const role = "swarmkit-load", resource = { db: "local", collection: "system.replset" };
  ask(admin, { createRole: role, roles: [], privileges: [{ resource, actions: ["remove"] }] });
  if (given("LOAD_USER")) ask(admin, { grantRolesToUser: given("LOAD_USER"), roles: [role] });
  ask(local, { delete: "system.replset", deletes: [{ q: {}, limit: 0 }] });
  ask(admin, { dropRole: role });
} else {
  const disk = ask(admin, { dbStats: 1 });
  const share = Math.floor((disk.fsTotalSize - disk.fsUsedSize) / 20 / 1048576) || 0;
  const mib = Number(options.oplogSizeMB) || Math.min(51200, Math.max(990, share));
  ask(local, { create: "oplog.rs", capped: true, size: mib * 1048576 });
  const ts = Timestamp(Math.floor(Date.now() / 1000), 1);
  const first = { ts, t: NumberLong("-1"), v: NumberLong("2"), op: "n", ns: "", wall: new Date(), o: { msg: "initiating set" } };
  ask(local, { insert: "oplog.rs", documents: [first] });
}
const members = [{ _id: 0, host: given("LOAD_MEMBER") }];
const documents = [{ _id: name, version: 1, protocolVersion: 1, members, settings: { replicaSetId: ObjectId() } }];
if (given("LOAD_MEMBER")) ask(local, { insert: "system.replset", documents });
ask(admin, { fsync: 1 })'

# After the header, the archive has a BSON document for each collection, which begins with three strings.
create_indexes='
const start = require("fs").readFileSync(given("HOME") + "/start");
let failures = 0;
for (let at = 4 + start.readInt32LE(4); start.readInt32LE(at) !== -1; at += start.readInt32LE(at)) {
  const texts = [];
  for (let end = at + 4; texts.length < 3; ) {
    const text = start.indexOf(0, end) + 5;
    end = text + start.readInt32LE(text - 4);
    texts.push(start.toString("utf8", text, end - 1));
  }
  const [database, collection, metadata] = texts;
  if (database === "config" || collection.startsWith("system.")) continue;
  for (const { v, ns, ...index } of EJSON.parse(metadata || "{}", { relaxed: false }).indexes || []) {
    if (index.name === "_id_" || index.clustered) continue;
    try {
      ask(db.getSiblingDB(database), { createIndexes: collection, indexes: [{ collation: { locale: "simple" }, ...index }] });
    } catch (error) {
      if (error.name !== "MongoServerError" || /Disk|Memory|Interrupted/.test(error.codeName)) throw error;
      const reason = error.message.split(":: caused by :: ").pop().slice(0, 200);
      if (++failures <= 20) print(`warning: collection ${database}.${collection}: not restored: index ${EJSON.stringify(index).slice(0, 400)} ${reason}`);
    }
  }
}
if (failures > 20) print(`warning: ${failures - 20} more indexes have failed`)'
