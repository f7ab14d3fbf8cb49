// Exercises graphile-worker for tests/sql/applications.
//
//   node driver.js work|manage URL...
//
// Each URL is a node of the same database, and the steps must run in this order. The script prints nothing unless a check fails.
const assert = require("node:assert/strict");
const { EventEmitter, once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { Logger, makeWorkerUtils, run, runOnce } = require("graphile-worker");
const { Pool } = require("pg");

const [command, ...urls] = process.argv.slice(2);
const hour = 3600 * 1000;
const pool = new Pool({ connectionString: urls[0] });

// Workers log database errors and try again, so any error other than a task's own fails the test.
const logger = new Logger(() => (level, message) => {
  if (level === "error" && !message.includes("planned failure")) {
    console.error(message);
    process.exit(1);
  }
});

const on = (node) => ({ connectionString: urls[node % urls.length], logger, noHandleSignals: true });

// start starts a worker on a node.
const start = (node, taskList, options) => run({ ...on(node), taskList, crontab: "", pollInterval: 50, ...options });

// column returns the first column of a query.
const column = async (text, ...values) => (await pool.query({ text, values, rowMode: "array" })).rows.map((row) => row[0]);

// until polls until a query returns true.
async function until(text, ...values) {
  for (let polls = 1; !(await column(text, ...values))[0]; polls++) {
    if (polls % 500 === 0) console.error(`still waiting for ${text}`);
    await sleep(20);
  }
}

const drained = () => until("SELECT count(*) = 0 FROM graphile_worker.jobs");

// drain runs the jobs of the task "note" that are due, and returns their payloads in order.
async function drain(options) {
  const payloads = [];
  await runOnce({ ...on(1), taskList: { note: (payload) => void payloads.push(payload) }, ...options });
  return payloads;
}

async function priorities(utils) {
  await utils.addJob("note", { n: 3 }, { priority: 5 });
  await utils.addJob("note", { n: 4 }, { runAt: new Date(Date.now() + hour) });
  await utils.addJob("note", { n: 5 }, { flags: ["heavy"] });
  await pool.query(`SELECT graphile_worker.add_job('note', json_build_object('n', 2))`);
  await pool.query(`SELECT graphile_worker.add_job('note', '{"n": 1}', run_at := now() - interval '1 minute')`);
  await pool.query(`SELECT graphile_worker.add_jobs(ARRAY[('note', '{"n": 0}', 'q', NULL, 3, NULL, -1, NULL)::graphile_worker.job_spec])`);
  await pool.query(`BEGIN; SELECT graphile_worker.add_job('note', '{"n": 99}'); ROLLBACK`);
  assert.deepEqual(await drain({ forbiddenFlags: ["heavy"] }), [{ n: 0 }, { n: 1 }, { n: 2 }, { n: 3 }]);
  assert.deepEqual(await drain(), [{ n: 5 }]);
}

async function jobKeys(utils) {
  const runAt = new Date(Date.now() - hour);
  const first = await utils.addJob("note", { v: 1 }, { jobKey: "a" });
  const replaced = await utils.addJob("note", { v: 2 }, { jobKey: "a", runAt });
  assert.deepEqual([replaced.id, replaced.revision, replaced.payload], [first.id, 1, { v: 2 }]);
  const preserved = await utils.addJob("note", { v: 3 }, { jobKey: "a", jobKeyMode: "preserve_run_at" });
  assert.deepEqual([preserved.run_at, preserved.payload], [runAt, { v: 3 }]);
  const deduplicated = await utils.addJob("note", { v: 4 }, { jobKey: "a", jobKeyMode: "unsafe_dedupe" });
  assert.deepEqual([deduplicated.revision, deduplicated.payload], [3, { v: 3 }]);
  await assert.rejects(column("SELECT graphile_worker.add_job('note', job_key := 'a', job_key_mode := 'other')"), { code: "GWBKM" });

  // Array payloads with the same key are concatenated, even if the jobs are added concurrently.
  const adders = await Promise.all([0, 1, 2].map((node) => makeWorkerUtils(on(node))));
  await Promise.all([0, 1, 2, 3, 4, 5].map((n) => adders[n % 3].addJob("note", [n], { jobKey: "batch", queueName: "new" })));
  await Promise.all(adders.map((adder) => adder.release()));

  await utils.addJob("note", { v: 5 }, { jobKey: "removed" });
  assert.deepEqual(await column("SELECT payload FROM graphile_worker.remove_job('removed')"), [{ v: 5 }]);
  assert.deepEqual(await column("SELECT graphile_worker.remove_job('removed') IS NULL"), [true]);
  const [single, batch, ...rest] = await drain();
  assert.deepEqual([single, batch.sort(), rest], [{ v: 3 }, [0, 1, 2, 3, 4, 5], []]);
}

// The worker does not poll, so only a notification makes it fetch the jobs that a trigger adds.
async function trigger() {
  await pool.query(`
    CREATE TABLE account (id int PRIMARY KEY, email text);
    CREATE FUNCTION enqueue() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN
      PERFORM graphile_worker.add_job(TG_ARGV[0], json_build_object('op', TG_OP, 'row', NEW));
      RETURN NEW;
    END $$;
    CREATE TRIGGER welcome AFTER INSERT OR UPDATE OF email ON account FOR EACH ROW EXECUTE FUNCTION enqueue('note')`);
  const seen = [];
  const events = new EventEmitter();
  const idle = once(events, "worker:getJob:empty");
  const worker = await start(1, { note: (payload) => void seen.push(payload) }, { pollInterval: hour, events });
  await idle;
  const expected = [];
  for (let id = 0; seen.length === 0; id++) { // the first inserts may precede the worker's LISTEN
    await pool.query("INSERT INTO account VALUES ($1, 'old')", [id]);
    expected.push({ op: "INSERT", row: { id, email: "old" } });
    await sleep(100);
  }
  await worker.stop();
  await pool.query("UPDATE account SET email = 'new' WHERE id = 0");
  assert.deepEqual([...seen, ...(await drain())], [...expected, { op: "UPDATE", row: { id: 0, email: "new" } }]);
}

// Three workers compete for jobs. The jobs of a named queue must run one at a time.
async function workOnce(utils) {
  const numbers = [...Array(90).keys()];
  const ran = [];
  const busyQueues = new Set();
  const busyWorkers = new Set();
  let overlaps = 0;
  const queueOf = (n) => (n % 3 === 0 ? `queue${n % 2}` : undefined);
  const count = (node) => async ({ n }) => {
    const queue = queueOf(n);
    if (busyQueues.has(queue)) overlaps++;
    if (queue) busyQueues.add(queue);
    busyWorkers.add(node);
    do await sleep(5); while (busyWorkers.size < 3); // no job ends before every worker has one
    ran.push(n);
    busyQueues.delete(queue);
  };
  const batching = { preset: { worker: { completeJobBatchDelay: 5, failJobBatchDelay: 5 } } };
  const workers = await Promise.all([0, 1, 2].map((node) => start(node, { count: count(node) }, { concurrency: 3, ...(node === 2 && batching) })));
  const added = await utils.addJobs(numbers.map((n) => ({ identifier: "count", payload: { n }, queueName: queueOf(n) })));
  assert.equal(added.length, numbers.length);
  await drained();
  await Promise.all(workers.map((worker) => worker.stop()));
  assert.deepEqual(ran.sort((a, b) => a - b), numbers);
  assert.equal(overlaps, 0);
}

async function retries(utils) {
  const worker = await start(1, {
    flaky(_, { job }) {
      if (job.attempts === 1) throw new Error("planned failure");
    },
  });
  const retried = await utils.addJob("flaky", {}, { queueName: "serial" });
  await utils.addJob("flaky", {}, { maxAttempts: 1 });
  await until("SELECT count(*) = 0 FROM graphile_worker.jobs WHERE last_error IS NULL");
  await utils.rescheduleJobs([retried.id], { runAt: new Date(Date.now() - hour) }); // skips the backoff
  await until("SELECT count(*) = 1 FROM graphile_worker.jobs");
  await worker.stop();
  assert.deepEqual(await column("SELECT concat_ws(' ', attempts, max_attempts, last_error) FROM graphile_worker.jobs"), ["1 1 planned failure"]);
}

// Two workers backfill the same schedule, and each minute must get one job.
async function cron() {
  await pool.query("INSERT INTO graphile_worker._private_known_crontabs VALUES ('tick', now() - interval '1 day', NULL)");
  const minutes = [];
  const tick = ({ _cron }) => void minutes.push(_cron.ts);
  const crontab = "* * * * * tick ?fill=5m\n0 0 1 1 * tick ?id=yearly";
  const workers = await Promise.all([0, 1].map(async (node) => {
    const events = new EventEmitter();
    const [, worker] = await Promise.all([once(events, "cron:started"), start(node, { tick }, { crontab, events })]);
    return worker;
  }));
  while (minutes.length < 4) await sleep(20);
  await Promise.all(workers.map((worker) => worker.stop()));
  assert.equal(new Set(minutes).size, minutes.length);
  assert.deepEqual(await column("SELECT identifier FROM graphile_worker._private_known_crontabs ORDER BY 1"), ["tick", "yearly"]);
}

async function administration(utils) {
  const add = async (name) => (await utils.addJob(name, {}, { queueName: name })).id;
  const [done, failed, moved, locked] = [await add("done"), await add("failed"), await add("moved"), await add("locked")];
  await pool.query("UPDATE graphile_worker._private_jobs SET locked_by = 'crashed', locked_at = now() WHERE id = $1", [locked]);
  assert.deepEqual((await utils.completeJobs([done, locked])).map((job) => job.id), [done]);
  const [failure] = await utils.permanentlyFailJobs([failed], "given up");
  assert.deepEqual([failure.attempts, failure.last_error, failure.is_available], [25, "given up", false]);
  const [change] = await utils.rescheduleJobs([moved], { priority: 7, maxAttempts: 3 });
  assert.deepEqual([change.priority, change.max_attempts], [7, 3]);
  await utils.forceUnlockWorkers(["crashed"]);
  await utils.cleanup({ tasks: ["DELETE_PERMAFAILED_JOBS", "GC_JOB_QUEUES", "GC_TASK_IDENTIFIERS"] });
  for (const query of [
    "SELECT task_identifier FROM graphile_worker.jobs WHERE locked_by IS NULL",
    "SELECT queue_name FROM graphile_worker._private_job_queues",
    "SELECT identifier FROM graphile_worker._private_tasks",
  ]) {
    assert.deepEqual(await column(`${query} ORDER BY 1`), ["locked", "moved"]);
  }
}

async function main() {
  const utils = await makeWorkerUtils(on(0));
  await utils.migrate();
  const steps = { work: [priorities, jobKeys, trigger, workOnce], manage: [administration, retries, cron] };
  for (const step of steps[command]) {
    await step(utils);
    await pool.query("DELETE FROM graphile_worker._private_jobs");
  }
  await utils.release();
  await pool.end();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
