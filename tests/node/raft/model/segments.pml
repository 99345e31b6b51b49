/* Segments: a log that is replaced by fetched segments loses nothing that was decided in it.

   One follower, and two histories that share their first `fork` entries: the second is that of voters that were set back.
   Leaders of both send entries, and segments of both arrive, however late. Spin tries every order of steps up to LENGTH
   entries, and checks that what was decided here stays.

   With -DSTALE segments are taken that the log has already, with -DUNCHECKED those of the other history; Spin shows what
   each costs.

       spin -run segments.pml

   With -DTRACE it takes the steps of trace.h instead, which test_model.py writes from what a real core did.
*/

#define LENGTH  6

byte fork;
bit history;                /* of which the log is the beginning */
byte length = 1, commit = 1, base;

byte decided = 1;           /* seen from outside: how far, and in which history */
bit decided_in;

#define SHARES(other, index)    ((index) <= fork || (other) == history)
#define LEAST(a, b)             ((a) < (b) -> (a) : (b))
#define COMMIT_TO(index)        commit = ((index) > commit -> (index) : commit)

inline check() {
    assert(base <= commit && commit <= length);
    assert(commit >= decided && SHARES(decided_in, decided));
    decided = commit; decided_in = history
}

inline append(other, upto, word) {      /* a leader's entries from the first on; `word`: how far it calls them decided */
    if
    :: SHARES(other, LEAST(upto, length)) && upto <= length -> COMMIT_TO(LEAST(word, upto))
    :: SHARES(other, commit) && !(SHARES(other, LEAST(upto, length)) && upto <= length) ->
        history = other; length = upto; COMMIT_TO(LEAST(word, upto))
    :: else
    fi;
    check()
}

#ifdef STALE
#define HAS(other, upto)        false
#else
#define HAS(other, upto)        (upto <= commit || (upto <= length && SHARES(other, upto)))
#endif
#ifdef UNCHECKED
#define CONTINUES(other)        true
#else
#define CONTINUES(other)        SHARES(other, commit)
#endif

inline fetched(other, upto) {           /* segments up to there, which are decided */
    if
    :: HAS(other, upto) && SHARES(other, upto) -> COMMIT_TO(upto)
    :: !HAS(other, upto) && CONTINUES(other) -> history = other; length = upto; commit = upto; base = upto
    :: else
    fi;
    check()
}

inline compact(upto) {
    base = (upto <= commit && upto > base -> upto : base)
}

active proctype follower() {
#ifdef TRACE
#include "trace.h"
#else
    byte h, u, w;
    select(fork : 1 .. LENGTH);
    do
    :: atomic {
        select(h : 0 .. 1);
        select(u : 1 .. LENGTH);
        if
        :: select(w : 0 .. LENGTH); append(h, u, w)
        :: fetched(h, u)
        :: compact(u)
        fi;
        h = 0; u = 0; w = 0
       }
    od
#endif
}
