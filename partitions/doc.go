// Package partitions keeps objects: it executes commands on them, answers reads,
// and finds the partition's leader for who wants either.
//
// Each partition is a state machine, package state, in a Raft group that it may share
// with others. A Service is a node's part: it has the replicas that the node holds, and
// serves their leaders' calls. A Client is how the rest of the node speaks to
// partitions, wherever they are led.
//
//	service, err := partitions.NewService(partitions.Config{}, transport)
//	group, err := host.Start(replication.GroupConfig{ID: 1, Peers: peers, Machine: service.StateMachine})
//	err = service.Open(1, group)                  // this node's replica of partition 1
//	client, err := partitions.NewClient(partitions.ClientConfig{
//		Incarnation: starts, Replicas: replicas,
//	}, transport, service)
//	result, err := client.Write(ctx, 1, &command.Write{...})
//	chunk, err := client.Read(ctx, 1, &command.Read{...})
//	for !chunk.Cursor.IsZero() { chunk, err = client.Next(ctx, 1, chunk.Cursor) }
//
// Order: the transport and the replication host are opened before the service
// and closed after it. A node has one Client: it numbers the node's commands.
//
// # Writes
//
// A command is executed at most once for each call, however often it is sent.
// What the partition says is data: a Refusal (it changed nothing), an Err (the
// statement failed; it changed nothing), or what was done. A Go error means that
// there is no answer: one with SQLSTATE 40001 says that the command was not
// executed and will not be, one with 57P03 the same, of a partition that has had no leader for
// ClientConfig.Patience, one with 40003 that this is unknown.
//
// A command that meets the lock of a transaction waits in the partition's queue. When
// the caller's context ends, whatever it has sent is looked after for up to the Grace: what
// waits is withdrawn, and the error says that it had no effect (55P03 where that is
// the cause of the context's end, else 40001); what was executed is the answer.
//
// A Write over Spans is executed in parts when it touches more than one log entry
// may: each part is atomic, the whole is not. Write goes on until all is done.
// Where a later part fails, Err's detail says how many objects were changed. By
// Transact it is atomic, whatever its size.
//
// # Transactions
//
// Transact has parts executed in several partitions, all or none, in one round of
// replication. Where the partitions share a group it is one entry of its log, and all is
// said (see Joint in package replication): it locks nothing, and meets no other of its
// kind. What is too large for that, or has met locks three times, goes the way of
// partitions that do not: package attempt decides, this package sends. The client has its
// answer when all have said yes; that they are committed the participants hear behind
// it, gathered for each partition. Until then what was changed is locked: reads of the
// newest state and other commands wait.
//
// At first all participants are asked at once and none waits. Where one meets a lock all
// is given up, and the participants are asked one after another, ascending, each in its
// partition's queue. (The first refusal is enough: in a crowd, further attempts at once
// do nothing but hold others up. Objects where locks were met lately are not tried at
// once at all.) Whoever holds locks while it waits gives them up after
// a second and starts over, so that it is in nobody's way for long, not even a session's
// that reads what it has locked. One with a single participant takes one entry of its
// log, and waits in the queue at once.
//
// A part that is large is sent in several commands. When a participant does not
// answer, it is asked, through its log, what became of the transaction, and if it is not
// prepared never lets it be. Where nothing took effect it is attempted again, for up to
// a minute. What is truly not known is 40003.
//
// A transaction with a Load prepares its participants last: they stage their parts and lock the
// load's ranges one after another, then stage what Load.Stream gives them. Each attempt streams all of it.
//
// # What is evaluated beside the log
//
// A partition's leader evaluates commands whose cost has no known bound (state.Machine.Bounded)
// before it proposes them: Writes over key ranges, expressions that are not on the list of
// package expr, and the Ranges of transactions. It does so in the newest state, under the
// caller's context, and proposes what they change. All commands of a group enter its log in one place, so what changes meanwhile
// is known, and is evaluated again; after a few rounds who would change more waits. What
// changes more than an entry may is staged in several, and others' entries go between.
// While others write, the steps of large transactions enter the log one at a time, with pauses (pace.go).
//
// # Locks of sessions
//
//	owner := client.NewTransaction()
//	answer, err := client.Lock(ctx, 1, &command.LockRequest{Owner: owner, ...}) // or View.Lock of a Read or Evaluate
//	votes, err := client.Transact(ctx, &command.Transaction{Owner: owner, ...})
//	client.Unlock(owner)
//
// The leader of a group keeps them in its memory (package internal/locks), for all partitions
// of the group: they cost no replication, and are lost with it. They are a courtesy: what
// makes history right is what COMMIT checks. A client that relies on them (FOR UPDATE) has Share.Grant
// name them: then the commit is refused as Unlocked where they were lost, be it on its way into the
// log. Every command passes the table before it is
// proposed (replica.pass) and waits there for sessions. What is prepared in several groups
// does not: its sender takes the locks itself, and sends it again. A move to another group waits for
// locks for a quarter of a second, and leaves behind what is locked then. Unlock has to be called, whatever became
// of the rest.
//
// Between the first Prepare that relies on locks and the transaction's decision they must not be lost: who got one then
// would not yet be stopped by what is still to be prepared elsewhere. So that Prepare takes them into the log, the next
// leader inherits them, and neither recovery nor a schema change takes them (relied.go). After a commit whose outcome is
// unknown, Unlock leaves them to recovery.
//
// A session that waits for itself is found by the leader after some 50 ms, over several groups
// by its own node after 100 ms: one in the circle is told 40P01. A statement by itself that locks several groups
// looks after 5 ms, and gives way: it starts over, and no client is told. After four times it is older than all.
//
// # Leadership
//
// A leader that gets most commands from one other node hands over to it (Config.StayLeader
// says otherwise): there they have no hop, and what else is led there shares messages and
// disk writes with them. It takes a few seconds, and does not follow loads that go to and
// fro. It waits until no session has locks, since they would be lost, and stays where one keeps some for
// longer than half a second; a node that shuts down hands over then all the same.
//
// # Recovery
//
// A partition's leader looks after transactions that it has had for longer than
// Config.RecoverAfter. It asks their node. If this still has it, it is left to decide;
// otherwise (it answers no, or not at all) the leader decides, as any other might: all
// participants prepared, or one told of the commit, means that it is committed. Locks of
// sessions are given up when their node says that the session is over, or is silent for
// RecoverAfter, and no commit that relies on them is undecided. A committed transaction is forgotten by its participants when its
// coordinator says so, or does not need to ask any more.
//
// # Snapshots
//
// Snapshot pins the state of several partitions at one instant: all leaders show
// nothing newer until all have pinned theirs (one call for each node), then they go on;
// if one cannot say that it held until then, all over again, for up to 10 s. A
// transaction that is prepared in one state counts if all its participants have it
// prepared or committed at that instant; those that were not asked for are pinned too.
// Objects in transit are in the state of their source until they are in that of their
// destination. What is pinned is kept for Config.PinIdle after its last use, and longer where
// Snapshot.Keep was called. It is in the store of the node that has pinned it: that may lead no
// longer, but where it ends the snapshot is lost, since no other node keeps old states.
//
// # Reads
//
// A read of named objects, or of key ranges, is answered from one snapshot: by this
// node's replica where it leads, or knows that it holds what the leader holds; else
// by the leader; or with MaxStaleness by any replica. Long answers
// come in chunks; the node that has the snapshot keeps a cursor, for a bounded
// idle time. Rows that are ordered by Program.OrderBy with a Limit come as a
// superset of the first rows, and only KeyOrder promises an order: the reader
// sorts what it merges. The same group of an aggregated read may come several
// times: the reader merges. Objects can be joined with those of other tables in their groups
// (Program.Joins); where a group is on its way, the read is refused as Apart.
//
// Reads, Evaluates and Validates that meet changes of a transaction whose outcome is not
// known wait for it, for Config.ParkedTime; then they are refused as Awaited.
package partitions
