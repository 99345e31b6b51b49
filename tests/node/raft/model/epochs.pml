/* Epochs (node/recovery/disaster_recovery.py, notices.py): disaster recovery never mixes two histories.

   There are three machines. Administrators can recover the cluster from any of them, even twice in one epoch, and
   notices can be reordered and duplicated. A recovery is identified by its epoch number and its `epoch_id`, a hash
   of its command. Spin explores all interleavings up to RECOVERIES recoveries and LENGTH entries, and checks that:

   - every log is a prefix of the history that its machine belongs to;
   - a machine archives its log only for a later epoch, and never returns to an earlier one.

   With -DBY_NUMBER peers compare only epoch numbers, and with -DANY_NOTICE they obey stale notices. Both fail.

       spin -run epochs.pml

   -DTRACE instead replays trace.h, which test_model.py records from real notice handlers and transports.
*/

#define N         3
#define RECOVERIES  2
#define LENGTH    4

typedef Log { byte length = 1; byte entry[LENGTH] };  /* each entry is the epoch ID it was written in */

Log log[N];
byte epoch_id[N];  /* each machine's epoch ID; 0 is the genesis */

Log history[RECOVERIES + 1];  /* the committed log of each epoch */
byte epoch[RECOVERIES + 1];
byte included[RECOVERIES + 1];  /* bit set of the machines that each recovery includes */
byte leader[RECOVERIES + 1];
byte recoveries;

#ifdef BY_NUMBER
#define ACCEPTS(i, j)     (epoch[epoch_id[i]] == epoch[epoch_id[j]])
#else
#define ACCEPTS(i, j)     (epoch_id[i] == epoch_id[j])
#endif
#ifdef ANY_NOTICE
#define IS_LATER(r, i)  (epoch[r] != epoch[epoch_id[i]])
#else
#define IS_LATER(r, i)  (epoch[r] > epoch[epoch_id[i]])
#endif

inline write(i) {  /* the leader's log defines the history */
    log[i].entry[log[i].length] = epoch_id[i];
    log[i].length++;
    history[epoch_id[i]].length = log[i].length;
    for (k : 0 .. LENGTH - 1) { history[epoch_id[i]].entry[k] = log[i].entry[k] }
}

inline recover(i) {  /* keep this machine's log and append the recovery entry */
    recoveries++;
    epoch[recoveries] = epoch[epoch_id[i]] + 1;
    leader[recoveries] = i;
    epoch_id[i] = recoveries;
    write(i)
}

inline follow(i, r) {  /* archive the log and replicate from the genesis */
    assert(epoch[r] > epoch[epoch_id[i]]);
    epoch_id[i] = r;
    log[i].length = 1;
    for (k : 0 .. LENGTH - 1) { log[i].entry[k] = 0 }
}

inline notice(i, r) {
    if
    :: (included[r] & (1 << i)) && IS_LATER(r, i) -> follow(i, r)
    :: else
    fi
}

inline replicate(i, j) {  /* copy one entry if the prefixes match */
    same = true;
    for (k : 0 .. log[i].length - 1) { same = same && log[i].entry[k] == log[j].entry[k] };
    if
    :: same -> log[i].entry[log[i].length] = log[j].entry[log[i].length]; log[i].length++
    :: else
    fi
}

active proctype cluster() {
    byte i, j, k, mask;
    bool same;
#ifdef TRACE
#include "trace.h"
#else
    do
    :: atomic {
        select(i : 0 .. N - 1);
        select(j : 0 .. N - 1);
        if
        :: leader[epoch_id[i]] == i && log[i].length < LENGTH -> write(i)
        :: recoveries < RECOVERIES && log[i].length < LENGTH ->
            recover(i);
            select(mask : 0 .. 7);
            included[recoveries] = mask & ~(1 << i)
        :: j > 0 && j <= recoveries -> notice(i, j)
        :: ACCEPTS(i, j) && log[j].length > log[i].length -> replicate(i, j)
        :: else -> skip
        fi;
        assert(log[i].length <= history[epoch_id[i]].length);
        for (k : 0 .. log[i].length - 1) { assert(log[i].entry[k] == history[epoch_id[i]].entry[k]) };
        i = 0; j = 0; k = 0; mask = 0; same = false
       }
    od
#endif
}
