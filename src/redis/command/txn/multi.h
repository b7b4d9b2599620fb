/*
 * multi.h - transactions: what is queued between MULTI and EXEC, and what is
 * watched.
 *
 * Queued commands own copies of their arguments. Their bytes and those of
 * watched names are limited by client-query-buffer-limit: a client cannot make
 * the server hold more for it in this way than in its query buffer.
 */
#ifndef REDIS_COMMAND_TXN_MULTI_H
#define REDIS_COMMAND_TXN_MULTI_H

#include "redis/command/command.h"

#define MULTI_WATCH_TEXT "ERR WATCH inside MULTI is not allowed"

/* Keeps the command for EXEC and replies QUEUED. */
void multi_queue(struct cmd_call *call);
/* The command was refused: EXEC will abort. Nothing outside MULTI. */
void multi_taint(struct client *client);
/* Ends MULTI: forgets queue and watched keys. For DISCARD, RESET, EXEC. */
void multi_discard(struct client *client);
/* For CLIENT LIST: -1 outside MULTI, else how many are queued, or in EXEC
 * were; their bytes. */
int64_t multi_count(const struct client *client);
size_t multi_bytes(const struct client *client);
/* All flags of the queued commands, or'ed: enum cmd_flag. */
uint32_t multi_flags(const struct client *client);

void multi_exec(struct cmd_call *call);  /* EXEC, told apart by cmd_run */
void multi_watch(struct cmd_call *call); /* WATCH, likewise by the router */

enum { WATCH_TOKEN_BYTES = 9 }; /* in a reply of KULA.WATCH */

/* WATCH with one given token for each key. It needs no lock. */
void multi_watch_tokens(struct cmd_call *call,
                        const struct watch_token *tokens);

/* Return the database in which the client's next command will run. */
uint32_t multi_selected_db(const struct client *client);

#endif
