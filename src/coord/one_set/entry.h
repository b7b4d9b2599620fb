/*
 * entry.h - append the entry of a write that a primary executes.
 */
#ifndef COORD_ONE_SET_ENTRY_H
#define COORD_ONE_SET_ENTRY_H

#include "coord/state.h"

/* These three need the sets' lock. */
void entry_append(struct execution *exec, struct bytes reply,
                  struct bytes changes, struct bytes notes);
/* Append the call's reply. */
void entry_append_reply(struct execution *exec, const struct cmd_call *call,
                        struct bytes changes);
/* Give the call this reply instead, and append it without changes. */
void entry_append_text(struct execution *exec, const struct cmd_call *call,
                       struct bytes reply);

/* The call has run since write_changes_begin(), and its slots are still locked.
 * Unless it was undone, append its changes, and keep the sets' lock. */
void entry_end(struct execution *exec, struct cmd_call *call);

#endif
