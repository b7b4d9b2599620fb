/*
 * cross_scan.h - read ahead for a script's SCAN.
 *
 * All primaries scan their slots from one position on (keyspace_serve()). The
 * names are complete up to where the first of them has stopped. The script gets
 * them in pages of its COUNT, with cursors that any other SCAN accepts.
 *
 * These are committed keys. cross_listing.h adds the script's own writes.
 */
#ifndef COORD_TXN_CROSS_SCAN_H
#define COORD_TXN_CROSS_SCAN_H

#include "coord/txn/cross_state.h"

/* Append the next page to an empty reply. Return false, and append nothing,
 * unless the call is a script's SCAN whose page has been read. */
bool cross_scan_page(struct cross *cross, const struct cmd_call *call,
                     struct reply *reply);
/* Replace what has been read. Return false if the call is not a script's SCAN,
 * or a primary cannot answer. */
bool cross_scan_read(struct cross *cross, const struct cmd_call *call);
/* Keep the names in one primary's reply. Return the position at which it has
 * stopped, or 0 after an error. */
uint64_t cross_scan_take_reply(struct cross *cross, struct bytes reply);
/* If a script's command uses a key of the last page, try to lease the keys that
 * follow it. The call must be located afterwards. */
void cross_scan_lease_ahead(struct cross *cross, struct cmd_call *call);
void cross_scan_forget(struct cross *cross);

#endif
