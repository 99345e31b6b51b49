"""Everything that a signed-in user can do, without any user interface.

The desktop app (`views`) and the students' web page (`web`) both call this library. It holds the user's keys,
so all of their signing, encryption and decryption happens here. It talks to a node, the background process
that replicates the school's data, through a `connection.link.Link`.

A read is a query on the ledger: the tables that the node derives from the replicated log. A write is a signed
command, which waits in the node's durable outbox until a quorum of the cluster commits it. Most writes
therefore also work offline, and return a pending `session.WriteResult`.

Start with `session.Session`, which `signin` creates and nearly every function takes as its first argument.
Then read `keys.encryption`, and `records`, in which most features store their data. Most other subpackages
are one feature each. Errors for the user derive from `errors.ClientError`. Unless stated otherwise, times are
Unix milliseconds and points are integer hundredths. `docs/architecture.md` has a glossary.
"""
