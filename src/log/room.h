/*
 * room.h - make this node's writers wait for another node's log.
 */
#ifndef LOG_ROOM_H
#define LOG_ROOM_H

#include "log/log.h"

void log_wait_for_peer(struct log *log, bool is_waiting);
/* Return true if clients' writes must wait, for this log or for a peer's. */
bool log_delays_writes(const struct log *log);

#endif
