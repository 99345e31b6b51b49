/* Runs (node/machine/runs.py): a disk that was set back is known by its starts, and no other is taken for one.

   One of three voters starts again and again, and speaks to the two others, or does not get to. Once its disk may be set
   back to an earlier copy. Spin tries every order of steps up to STARTS starts, and checks:

   - a machine whose disk was never set back is always heard;
   - one that has forgotten a start which both others know as confirmed is heard by neither, however often it starts.

   With -DCOUNTING only the boot counter tells runs apart, and Spin shows how the disk overtakes it.

       spin -run runs.pml

   With -DTRACE it takes the steps of trace.h instead, which test_model.py writes from what real run books did.
*/

#ifndef TRACE
#define STARTS  6
#endif

typedef Run { byte boot; byte nonce; byte confirmed };

Run present;                /* the present one; its nonce counts the starts */
Run book[2];                /* the highest that each other voter knows */
byte boot, confirmed;       /* on the disk */
byte old_boot, old_confirmed;
bool copied, set_back, known, heard;

#define CURRENT(j)      (book[j].nonce == present.nonce)
#ifdef COUNTING
#define SUPERSEDED(j)   (present.boot <= book[j].boot)
#else
#define SUPERSEDED(j)   (present.boot <= book[j].boot || present.confirmed < book[j].confirmed)
#endif

inline start() {
    boot++;
    present.boot = boot; present.nonce++; present.confirmed = confirmed
}

inline speak(j) {
    heard = CURRENT(j) || !SUPERSEDED(j);
    if
    :: heard && !CURRENT(j) -> book[j].boot = present.boot; book[j].nonce = present.nonce; book[j].confirmed = present.confirmed
    :: else
    fi;
    assert(heard || set_back);
    assert(!heard || !known)
}

inline confirm() {          /* with one that knows its run it is a majority */
    if
    :: CURRENT(0) || CURRENT(1) -> confirmed = boot
    :: else
    fi
}

inline tell(j) {            /* that its run is confirmed */
    if
    :: CURRENT(j) && confirmed == present.boot -> book[j].confirmed = present.boot
    :: else
    fi
}

inline copy() {
    copied = true; old_boot = boot; old_confirmed = confirmed
}

inline restore() {
    set_back = true;
    known = book[0].confirmed > old_confirmed && book[1].confirmed > old_confirmed;
    boot = old_boot; confirmed = old_confirmed;
    start()
}

active proctype machine() {
    start();
#ifdef TRACE
#include "trace.h"
#else
    do
    :: d_step { present.nonce < STARTS -> start() }
    :: d_step { speak(0) }
    :: d_step { speak(1) }
    :: d_step { confirm() }
    :: d_step { tell(0) }
    :: d_step { tell(1) }
    :: d_step { !copied -> copy() }
    :: d_step { copied && !set_back && present.nonce < STARTS -> restore() }
    od
#endif
}
