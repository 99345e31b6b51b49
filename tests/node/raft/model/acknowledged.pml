/* Extension of Raft: rolling back one voter's disk loses no committed entry.

   Standard Raft assumes that a voter keeps what it acknowledged. Here each server persists the highest position it
   has acknowledged (`match`) and the matches of the others (`known`). A voter whose match is below the known value
   has regressed. It does not vote, campaign or count towards commits until replication has restored its match.

   There are three servers, one of which is rolled back once. Each step is a complete RPC; the simulator (tests/sim)
   covers delays, losses and crashes in between. Spin explores all interleavings up to TERMS terms and LENGTH entries
   and checks Leader Completeness. -DTRUSTING removes the rule, and Spin finds a lost entry.

       spin -run acknowledged.pml
       spin -DTRUSTING -run acknowledged.pml; spin -DTRUSTING -t -p acknowledged.pml

   -DTRACE validates a trace of the real cores (trace.h, written by test_model.py). Spin searches for a path through
   all recorded states and reports an assertion failure if it finds one.
*/

#define N       3
#ifdef TRACE
#include "trace.h"
#else
#define TERMS   2
#define LENGTH  3  /* including the genesis entry */
#endif
#define NOBODY  N

/* Positions are ordered by (term, index). */
#define POSITION(t, i)  ((t) * (LENGTH + 1) + (i))

typedef Disk {
    byte term;
    byte vote = NOBODY;
    byte length = 1;
    byte entry[LENGTH];  /* the term of each entry */
    byte match;  /* the highest position this server has acknowledged */
    byte known[N]  /* each server's match, as reported by leaders */
};

Disk disk[N + 1];  /* the last one stays empty */
Disk copy;  /* a snapshot of server VICTIM */
#define VICTIM  2
bool copied, rolled_back;

byte leads[N];  /* the term in which each server leads, or 0 */
byte votes[N];  /* bit set of the votes each candidate has received */
byte match_index[N * N];  /* indexed by (leader, follower) */

byte committed[LENGTH];  /* ghost state: the committed log */
byte count = 1;
#ifdef TRACE
byte seen;  /* the number of recorded states reached */
#endif

#ifdef TRUSTING
#define INTACT(i)        true
#define PEER_INTACT(i, j) true
#else
#define INTACT(i)        (disk[i].match >= disk[i].known[i])
#define PEER_INTACT(i, j) (disk[j].match >= disk[i].known[j])  /* j has not regressed, as far as i knows */
#endif
#define LAST(i)         POSITION(disk[i].entry[disk[i].length - 1], disk[i].length)
#define MAJORITY(bits)  ((bits) == 3 || (bits) == 5 || (bits) == 6 || (bits) == 7)

inline step_down(server) {  /* become a follower */
    leads[server] = 0;
    votes[server] = 0;
    match_index[server * N] = 0; match_index[server * N + 1] = 0; match_index[server * N + 2] = 0
}

inline adopt_term(node, new_term) {  /* a higher term resets the vote and role */
    if
    :: disk[node].term < new_term -> disk[node].term = new_term; disk[node].vote = NOBODY; step_down(node)
    :: else
    fi
}

inline learn(node, peer, position) {  /* record a peer's match */
    if
    :: disk[node].known[peer] < position -> disk[node].known[peer] = position
    :: else
    fi
}

inline campaign(i) {
    adopt_term(i, disk[i].term + 1);
    disk[i].vote = i;
    votes[i] = 1 << i
}

inline request_vote(i, j) {  /* a RequestVote RPC from candidate i to j */
    adopt_term(j, disk[i].term);
    if
    :: disk[j].term == disk[i].term && (disk[j].vote == NOBODY || disk[j].vote == i) && LAST(i) >= LAST(j) &&
       INTACT(j) && PEER_INTACT(j, i) && PEER_INTACT(i, j) ->
        disk[j].vote = i;
        votes[i] = votes[i] | (1 << j)
    :: else -> adopt_term(i, disk[j].term)
    fi
}

inline become_leader(i) {  /* check Leader Completeness, then append a no-op */
    k = 0;
    do
    :: k < count -> assert(k < disk[i].length && disk[i].entry[k] == committed[k]); k++
    :: else -> break
    od;
    votes[i] = 0;
    leads[i] = disk[i].term;
    disk[i].entry[disk[i].length] = disk[i].term;
    disk[i].length++;
    disk[i].match = LAST(i);
    k = 0;
    do
    :: k < N -> match_index[i * N + k] = (k == i -> disk[i].length : 0); k++
    :: else -> break
    od;
    learn(i, i, disk[i].match)
}

inline append(i, j, upto) {  /* an AppendEntries RPC from leader i to j */
    adopt_term(j, leads[i]);
    if
    :: disk[j].term > leads[i] -> adopt_term(i, disk[j].term)
    :: else ->
        k = 0;
        do
        :: k < N -> learn(j, k, disk[i].known[k]); k++
        :: else -> break
        od;
        k = 0;
        do
        :: k < upto ->
            if
            :: k >= disk[j].length || disk[j].entry[k] != disk[i].entry[k] ->
                disk[j].entry[k] = disk[i].entry[k];
                disk[j].length = k + 1;  /* truncate the conflicting suffix */
                if
                :: k + 1 < LENGTH -> disk[j].entry[k + 1] = 0
                :: else
                fi
            :: else
            fi;
            k++
        :: else -> break
        od;
        k = POSITION(disk[i].entry[upto - 1], upto);
        if
        :: disk[j].match < k -> disk[j].match = k
        :: else
        fi;
        if
        :: PEER_INTACT(i, j) -> match_index[i * N + j] = upto; learn(i, j, disk[j].match)
        :: else -> match_index[i * N + j] = 0
        fi
    fi
}

inline advance_commit(i) {  /* commit the last entry if it is of this term and on a quorum */
    k = disk[i].length - 1;
    if
    :: k >= count && disk[i].entry[k] == leads[i] && MAJORITY((match_index[i * N] > k) + 2 * (match_index[i * N + 1] > k) + 4 * (match_index[i * N + 2] > k)) ->
        do
        :: count <= k -> committed[count] = disk[i].entry[count]; count++
        :: else -> break
        od
    :: else
    fi
}

inline copy_disk(to, from) {  /* copy a disk */
    to.term = from.term;
    to.vote = from.vote;
    to.length = from.length;
    to.match = from.match;
    k = 0;
    do
    :: k < LENGTH -> to.entry[k] = from.entry[k]; k++
    :: else -> break
    od;
    k = 0;
    do
    :: k < N -> to.known[k] = from.known[k]; k++
    :: else -> break
    od
}

/* Rollback is allowed once both peers know the victim's match and cannot request its vote again in that term. */
#define IS_KNOWN(j) (disk[j].known[VICTIM] >= disk[VICTIM].match && (disk[j].term > disk[VICTIM].term \
                     || (disk[j].term == disk[VICTIM].term && disk[j].vote != NOBODY)))

active proctype cluster() {
    byte i, j, k, upto;
    do
    :: atomic {
        select(i : 0 .. N - 1);
        select(j : 0 .. N - 1);
        if
        :: disk[i].term < TERMS && !leads[i] && INTACT(i) -> campaign(i)
        :: votes[i] && i != j && disk[i].length < LENGTH ->
            request_vote(i, j);
            if
            :: MAJORITY(votes[i]) -> become_leader(i)
            :: else
            fi
        :: leads[i] && i != j -> select(upto : 1 .. disk[i].length); append(i, j, upto)
        :: leads[i] -> advance_commit(i)
        :: leads[i] || votes[i] -> step_down(i)  /* crash */
        :: !copied -> copied = true; copy_disk(copy, disk[VICTIM])
        :: copied && !rolled_back && IS_KNOWN(0) && IS_KNOWN(1) ->
            rolled_back = true;
            copy_disk(disk[VICTIM], copy);
            copy_disk(copy, disk[N]);
            step_down(VICTIM)
        :: else -> skip
        fi;
        i = 0; j = 0; k = 0; upto = 0
#ifdef TRACE
        if
        :: IS_NEXT -> seen++; assert(seen < STATES)
        :: else
        fi
#endif
       }
    od
}
