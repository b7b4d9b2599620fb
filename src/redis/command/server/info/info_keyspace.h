/*
 * info_keyspace.h - the lines of INFO keyspace.
 *
 * Tools learn from them which databases exist. So every database that has keys
 * on some node is listed, but the figures count this node's copies. The other
 * nodes answer TOPIC_DATABASES with a bitmap. The ring's view has the figures
 * of key_census.h instead.
 */
#ifndef REDIS_COMMAND_SERVER_INFO_INFO_KEYSPACE_H
#define REDIS_COMMAND_SERVER_INFO_INFO_KEYSPACE_H

#include "redis/command/command.h"

/* Reply with INFO's text, with the lines inserted at byte `at`. */
void info_keyspace_reply(struct cmd_call *call, struct bytes text, size_t at);
/* Append the bitmap of the databases that have keys here. */
void info_keyspace_answer(const struct store *store, struct buf *answer);

#endif
