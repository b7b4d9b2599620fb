/*
 * availability.h - the oracle "no error while a quorum is reachable".
 *
 * A node is served if, in every replica set, it has links to enough members to
 * commit and to elect. Those must be running, have their data, and be linked to
 * each other. Once a node has been served for some seconds, its clients must
 * get their replies, and no quorum error, whatever else fails. This needs the
 * ring's quorums. MISCONF counts as one, except just after a disk has filled. A
 * log rests for some seconds after its disk has recovered. MISCONF is then
 * allowed only for slots that have no quorum without it.
 *
 * The injected faults decide that, not what the nodes believe: a ring that
 * fails to commit also calls itself unsettled. A member lacks its data only
 * after a loss, or if the slots are new to it. It is believed only when it says
 * that this refill has ended.
 */
#ifndef SIM_AVAILABILITY_H
#define SIM_AVAILABILITY_H

#include "sim/sim.h"

/* The room_bytes of a disk that other files have filled. Its node counts in no
 * quorum, but must still serve its clients. So does one whose disk fails. */
enum { DISK_NO_ROOM = 1 };

struct availability;
struct verdict;

struct answered_command {
    uint32_t node;
    int64_t sent_ms;
    bool is_transaction; /* on several slots, and it cannot be split */
    struct bytes reply;  /* empty: its client has given up */
    const char (*keys)[16];
    uint32_t key_count; /* 0: it may need any slot */
};

struct availability *availability_new(struct sim *sim, uint32_t nodes,
                                      struct verdict *verdict);
/* Both accept NULL. Do not run the simulation after freeing. */
void availability_free(struct availability *availability);
void availability_judge(struct availability *availability,
                        const struct answered_command *command);

#endif
