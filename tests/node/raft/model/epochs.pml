/* Epochs (node/recovery/restarting.py, notices.py): restarts of the school never mix two histories.

   Three machines. Administrators restart the school from any of them, also twice in one epoch and unaware of each other;
   notices of it arrive in any order, again and again. A restart is known by its epoch and by how it `began`, a hash of
   its order. Spin tries every order of steps up to RESTARTS restarts and LENGTH entries, and checks:

   - every log is the beginning of the one history that its machine belongs to;
   - no machine goes back to an earlier epoch, and only a later one's order makes it set its records aside.

   With -DBY_NUMBER machines speak to all of their epoch, with -DANY_NOTICE they obey old notices; Spin shows what each costs.

       spin -run epochs.pml

   With -DTRACE it takes the steps in trace.h instead: whom real machines followed, and whom their links heard.
*/

#define N         3
#define RESTARTS  2
#define LENGTH    4

typedef Log { byte length = 1; byte entry[LENGTH] };   /* each entry: the restart in whose time it was written */

Log log[N];
byte began[N];              /* the restart that each machine belongs to; 0: the founding */

Log history[RESTARTS + 1];  /* of each restart: all that was decided in it and before */
byte epoch[RESTARTS + 1];
byte along[RESTARTS + 1];   /* whom its order names: a bit each */
byte leader[RESTARTS + 1];
byte restarts;

#ifdef BY_NUMBER
#define HEARS(i, j)     (epoch[began[i]] == epoch[began[j]])
#else
#define HEARS(i, j)     (began[i] == began[j])
#endif
#ifdef ANY_NOTICE
#define IS_LATER(r, i)  (epoch[r] != epoch[began[i]])
#else
#define IS_LATER(r, i)  (epoch[r] > epoch[began[i]])
#endif

inline write(i) {           /* the leader's log is the history */
    log[i].entry[log[i].length] = began[i];
    log[i].length++;
    history[began[i]].length = log[i].length;
    for (k : 0 .. LENGTH - 1) { history[began[i]].entry[k] = log[i].entry[k] }
}

inline restart(i) {         /* all that this machine holds, then the order as an entry */
    restarts++;
    epoch[restarts] = epoch[began[i]] + 1;
    leader[restarts] = i;
    began[i] = restarts;
    write(i)
}

inline follow(i, r) {       /* it sets its ledger aside, and is fed from the founding on */
    assert(epoch[r] > epoch[began[i]]);
    began[i] = r;
    log[i].length = 1;
    for (k : 0 .. LENGTH - 1) { log[i].entry[k] = 0 }
}

inline notice(i, r) {
    if
    :: (along[r] & (1 << i)) && IS_LATER(r, i) -> follow(i, r)
    :: else
    fi
}

inline feed(i, j) {         /* one entry, if the heads before it agree */
    same = true;
    for (k : 0 .. log[i].length - 1) { same = same && log[i].entry[k] == log[j].entry[k] };
    if
    :: same -> log[i].entry[log[i].length] = log[j].entry[log[i].length]; log[i].length++
    :: else
    fi
}

active proctype school() {
    byte i, j, k, named;
    bool same;
#ifdef TRACE
#include "trace.h"
#else
    do
    :: atomic {
        select(i : 0 .. N - 1);
        select(j : 0 .. N - 1);
        if
        :: leader[began[i]] == i && log[i].length < LENGTH -> write(i)
        :: restarts < RESTARTS && log[i].length < LENGTH ->
            restart(i);
            select(named : 0 .. 7);
            along[restarts] = named & ~(1 << i)
        :: j > 0 && j <= restarts -> notice(i, j)
        :: HEARS(i, j) && log[j].length > log[i].length -> feed(i, j)
        :: else -> skip
        fi;
        assert(log[i].length <= history[began[i]].length);
        for (k : 0 .. log[i].length - 1) { assert(log[i].entry[k] == history[began[i]].entry[k]) };
        i = 0; j = 0; k = 0; named = 0; same = false
       }
    od
#endif
}
