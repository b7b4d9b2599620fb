/*
 * script_monitor.h - show a forwarded script's commands at its client's node.
 *
 * Both directions use a MONITOR frame with the id of the script's REQUEST:
 *
 *     no payload   precedes the REQUEST: the client's node has a monitor
 *     a line       for that node's monitors, as RESP. It is sent at once. If
 * the link is congested, one MONITOR_GAP replaces the script's lines.
 */
#ifndef COORD_SCRIPT_MONITOR_H
#define COORD_SCRIPT_MONITOR_H

#include "coord/state.h"

/* Takes the place of lost lines, and closes the monitors that it reaches. */
#define MONITOR_GAP BYTES_LIT("-ERR MONITOR has missed commands\r\n")

/* Call it just before the REQUEST of an op with CLIENT_MONITORED is written. */
void script_monitor_ask(struct coord *coord, const struct op *op,
                        struct link *link);
void script_monitor_frame(struct coord *coord, struct link *link,
                          const struct frame *frame);
/* Pass a line to the monitors of the node whose client sent the script. */
void script_monitor_show(struct coord *coord, const struct asker *asker,
                         struct bytes line);

#endif
