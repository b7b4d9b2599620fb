/*
 * replicate.h - STEP_COPIES: send a write's records to the other owners and
 * count their acknowledgements. frames.h has the format of COPY.
 *
 * An owner that cannot be sent its copy is replaced by a stand-in in sloppy
 * mode, and otherwise gets a dirty mark.
 */
#ifndef COORD_REPLICATE_H
#define COORD_REPLICATE_H

#include "coord/frames.h"
#include "coord/state.h"

/* Enter STEP_COPIES and send coord->exec.records, which belong to the changed
 * keys of op->touched. With BASIS_STAND_IN they go to other stand-ins. */
WARN_UNUSED struct outcome replicate_write(struct coord *coord, struct op *op,
                                           enum write_basis basis);
/*
 * Send the member one copy with the keys among `touched` that concern it, as
 * they are in the store now. Return false if the link is unusable, there is no
 * such key, or a key no longer includes the write. COPY_REPAIR skips that last
 * check. Works in any step.
 */
bool replicate_send_current(struct coord *coord, struct op *op, uint32_t number,
                            const struct touched *touched, uint32_t count,
                            enum copy_flag how);
/* Return true if the stored record is the write itself, or a later local write
 * with no other primary in between, and the write was in tenure. The slot must
 * be locked. */
bool replicate_is_current(struct coord *coord, const struct touched *touched,
                          const struct record *record);
/* Return true if this node flushed or evicted the key after the write. The
 * write is then complete once enough owners have `removal`. The slot is locked.
 */
bool replicate_is_removed(struct coord *coord, const struct touched *touched,
                          struct record *removal);
/* List the other members that own, or are about to own, one of the op's slots.
 */
uint32_t replicate_targets(const struct coord *coord, const struct op *op,
                           uint16_t *out, uint32_t room);
/* Count an acknowledgement. `target` is the owner that a stand-in replaced, or
 * RING_NOBODY. */
void replicate_note_ack(struct op *op, uint32_t number, uint32_t target);

enum copies {
    COPIES_TOO_FEW,
    COPIES_REMOTE, /* W, but scope local still expects a local owner's */
    COPIES_ENOUGH,
};

/* Tell whether each slot has W copies in the write's scope, counting this node
 * and stand-ins. */
enum copies replicate_count(const struct coord *coord, const struct op *op);
/* Note for anti-entropy that the member may lack the op's changes. */
void replicate_mark_dirty(struct coord *coord, const struct op *op,
                          uint32_t number);

/* Send a collection as its header, because its changes may be in flight. An
 * empty one goes whole: an owner that has purged it would fetch it in vain. */
void replicate_prefer_header(struct record *record);

#endif
