/*
 * late_delete.h - a DEL or UNLINK whose client has given up on it.
 *
 * It travels as KULA.LATE_DEL, with a time for each key, and spares a key whose
 * stamp is later. That may be a lock that another client holds by now. Or it is
 * a list that the client has rebuilt elsewhere, and must not get its elements
 * twice. So the connection's later writes to a spared key are dropped.
 */
#ifndef COORD_QUEUE_LATE_DELETE_H
#define COORD_QUEUE_LATE_DELETE_H

#include "coord/state.h"

/* Return true for DEL and UNLINK. */
static inline bool
late_delete_replaces(const struct cmd_spec *spec)
{
    return spec->classify == write_class_delete &&
           !(spec->flags & CMD_INTERNAL);
}

/* Call it for a connection's late items in their order. Its own writes get late
 * stamps too, but must not stop its deletes. Return false if the item adds to a
 * key that was spared, or may be. */
bool late_delete_admit(struct late_keys *keys, struct queue_item *item);
/* Note what the item's op has spared, and give it the reply of a DEL. `keys`
 * may be NULL. */
void late_delete_finish(struct late_keys *keys, const struct queue_item *item);

/* Replace the op's command, which is the item's or a part of it. `call` is that
 * command, and becomes invalid. Return false if out of memory. */
bool late_delete_convert(const struct coord *coord, struct op *op,
                         const struct cmd_call *call,
                         const struct queue_item *item);

#endif
