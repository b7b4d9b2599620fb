/*
 * direct_set.h - receive a large SET's value into the block that will hold it.
 *
 * The value bypasses the query buffer, and the parser gets it separately. On a
 * single node the store then takes its block over (store/large_values.h). In a
 * ring the coordinator does (command/received_args.h).
 *
 *     query   *3 $3 SET $1 k $70000 |            | CRLF, options, next requests
 *     block     [ header and key ]  | the value  |
 *
 * If the command cannot run at once, the value is put back into its request.
 */
#ifndef NODE_DIRECT_SET_H
#define NODE_DIRECT_SET_H

#include "session/session.h"

/* As session_room(). With NULL, it may lower *room for the loop's own buffer.
 */
char *direct_set_room(struct session *session, struct cmd_env *env,
                      size_t *room);
/* As session_input(), for a session that has a direct_set. */
void direct_set_input(struct session *session, struct cmd_env *env,
                      struct reply *reply, const char *data, size_t size);
void direct_set_end(struct session *session, struct cmd_env *env);

#endif
