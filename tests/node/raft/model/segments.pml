/* Segments: installing downloaded segments never loses a committed entry.

   One follower sees two histories that share their first `fork` entries; the second comes from a rolled-back
   majority. Entries and segments of both can arrive at any time. Spin explores all interleavings up to LENGTH
   entries, and checks that the follower's committed entries are preserved.

   -DSTALE installs segments that the log already covers, and -DUNCHECKED those of the other history. Both fail.

       spin -run segments.pml

   -DTRACE instead replays trace.h, which test_model.py records from a real core.
*/

#define LENGTH  6

byte fork;
bit history;  /* the history that the log is a prefix of */
byte length = 1, commit = 1, base;

byte committed = 1;  /* ghost state: the committed index and its history */
bit committed_in;

#define SHARES(other, index)    ((index) <= fork || (other) == history)
#define LESSER(a, b)             ((a) < (b) -> (a) : (b))
#define COMMIT_TO(index)        commit = ((index) > commit -> (index) : commit)

inline check() {
    assert(base <= commit && commit <= length);
    assert(commit >= committed && SHARES(committed_in, committed));
    committed = commit; committed_in = history
}

inline append(other, upto, leader_commit) {  /* a leader sends entries 1 to upto */
    if
    :: SHARES(other, LESSER(upto, length)) && upto <= length -> COMMIT_TO(LESSER(leader_commit, upto))
    :: SHARES(other, commit) && !(SHARES(other, LESSER(upto, length)) && upto <= length) ->
        history = other; length = upto; COMMIT_TO(LESSER(leader_commit, upto))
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

inline fetched(other, upto) {  /* committed segments up to this index arrive */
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
