/* Boot tracking (node/machine/boots.py): a rolled-back disk is detected, with no false positives.

   One of three voters reboots repeatedly, with or without contacting the other two. Its disk can be rolled back
   once. Spin explores all interleavings up to BOOTS boots, and checks that:

   - a machine that was never rolled back is always accepted;
   - a machine that lost a boot which both peers know as confirmed is rejected by both, however often it reboots.

   -DCOUNTING compares only boot counters, and Spin shows the rolled-back disk overtaking the known counter.

       spin -run boots.pml

   -DTRACE instead replays trace.h, which test_model.py records from real boot registries.
*/

#ifndef TRACE
#define BOOTS  6
#endif

typedef Boot { byte boot; byte nonce; byte confirmed };

Boot current;  /* the current boot; its nonce counts all boots */
Boot registry[2];  /* the latest boot known to each peer */
byte boot, confirmed;  /* persistent state */
byte old_boot, old_confirmed;
bool copied, rolled_back, known, accepted;

#define CURRENT(j)      (registry[j].nonce == current.nonce)
#ifdef COUNTING
#define SUPERSEDED(j)   (current.boot <= registry[j].boot)
#else
#define SUPERSEDED(j)   (current.boot <= registry[j].boot || current.confirmed < registry[j].confirmed)
#endif

inline start() {
    boot++;
    current.boot = boot; current.nonce++; current.confirmed = confirmed
}

inline send(j) {
    accepted = CURRENT(j) || !SUPERSEDED(j);
    if
    :: accepted && !CURRENT(j) -> registry[j].boot = current.boot; registry[j].nonce = current.nonce; registry[j].confirmed = current.confirmed
    :: else
    fi;
    assert(accepted || rolled_back);
    assert(!accepted || !known)
}

inline confirm() {  /* one peer that knows the boot makes a quorum */
    if
    :: CURRENT(0) || CURRENT(1) -> confirmed = boot
    :: else
    fi
}

inline notify(j) {  /* report that the boot is confirmed */
    if
    :: CURRENT(j) && confirmed == current.boot -> registry[j].confirmed = current.boot
    :: else
    fi
}

inline copy() {
    copied = true; old_boot = boot; old_confirmed = confirmed
}

inline restore() {
    rolled_back = true;
    known = registry[0].confirmed > old_confirmed && registry[1].confirmed > old_confirmed;
    boot = old_boot; confirmed = old_confirmed;
    start()
}

active proctype machine() {
    start();
#ifdef TRACE
#include "trace.h"
#else
    do
    :: d_step { current.nonce < BOOTS -> start() }
    :: d_step { send(0) }
    :: d_step { send(1) }
    :: d_step { confirm() }
    :: d_step { notify(0) }
    :: d_step { notify(1) }
    :: d_step { !copied -> copy() }
    :: d_step { copied && !rolled_back && current.nonce < BOOTS -> restore() }
    od
#endif
}
