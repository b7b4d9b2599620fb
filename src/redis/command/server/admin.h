/*
 * admin.h - the handlers behind the rows of connection_table.c,
 * server_table.c, cluster_table.c and introspect_table.c, and what they share.
 */
#ifndef REDIS_COMMAND_SERVER_ADMIN_H
#define REDIS_COMMAND_SERVER_ADMIN_H

#include "redis/command/families.h"

void admin_auth(struct cmd_call *call);
void admin_client_capa(struct cmd_call *call);
void admin_client_getname(struct cmd_call *call);
void admin_client_id(struct cmd_call *call);
void admin_client_import_source(struct cmd_call *call);
void admin_client_info(struct cmd_call *call);
void admin_client_kill(struct cmd_call *call);
void admin_client_list(struct cmd_call *call);
void admin_client_no_evict(struct cmd_call *call);
void admin_client_no_touch(struct cmd_call *call);
void admin_client_pause(struct cmd_call *call);
void admin_client_reply(struct cmd_call *call);
void admin_client_setinfo(struct cmd_call *call);
void admin_client_setname(struct cmd_call *call);
void admin_client_unblock(struct cmd_call *call);
void admin_client_unpause(struct cmd_call *call);
void admin_command(struct cmd_call *call);
void admin_command_count(struct cmd_call *call);
void admin_command_docs(struct cmd_call *call);
void admin_command_getkeys(struct cmd_call *call);
void admin_command_getkeysandflags(struct cmd_call *call);
void admin_command_info(struct cmd_call *call);
void admin_command_list(struct cmd_call *call);
void admin_commandlog_get(struct cmd_call *call);
void admin_commandlog_len(struct cmd_call *call);
void admin_commandlog_reset(struct cmd_call *call);
void admin_config_get(struct cmd_call *call);
void admin_config_resetstat(struct cmd_call *call);
void admin_config_rewrite(struct cmd_call *call);
void admin_config_set(struct cmd_call *call);
void admin_container(struct cmd_call *call);
void admin_debug(struct cmd_call *call);
void admin_echo(struct cmd_call *call);
void admin_hello(struct cmd_call *call);
void admin_help(struct cmd_call *call);
void admin_info(struct cmd_call *call);
void admin_kula_database(struct cmd_call *call);
void admin_kula_prefix(struct cmd_call *call);
void admin_kula_quorum(struct cmd_call *call);
void admin_lastsave(struct cmd_call *call);
void admin_latency_doctor(struct cmd_call *call);
void admin_latency_graph(struct cmd_call *call);
void admin_latency_histogram(struct cmd_call *call);
void admin_latency_history(struct cmd_call *call);
void admin_latency_latest(struct cmd_call *call);
void admin_latency_reset(struct cmd_call *call);
void admin_lolwut(struct cmd_call *call);
void admin_memory_doctor(struct cmd_call *call);
void admin_memory_malloc_stats(struct cmd_call *call);
void admin_memory_purge(struct cmd_call *call);
void admin_memory_stats(struct cmd_call *call);
void admin_memory_usage(struct cmd_call *call);
/* The lines of INFO modules. */
void admin_module_info(const struct cmd_shared *shared, struct buf *out);
void admin_module_list(struct cmd_call *call);
void admin_monitor(struct cmd_call *call);
void admin_save(struct cmd_call *call);
void admin_waitaof(struct cmd_call *call);
void admin_bgsave(struct cmd_call *call);
void admin_bgrewriteaof(struct cmd_call *call);
void admin_ping(struct cmd_call *call);
void admin_quit(struct cmd_call *call);
void admin_refused(struct cmd_call *call);
void admin_control(struct cmd_call *call); /* runs cmd_host.control */
void admin_replicaof(struct cmd_call *call);
void admin_reset(struct cmd_call *call);
void admin_role(struct cmd_call *call);
void admin_select(struct cmd_call *call);
void admin_shutdown(struct cmd_call *call);
void admin_slowlog_get(struct cmd_call *call);
void admin_slowlog_len(struct cmd_call *call);
void admin_slowlog_reset(struct cmd_call *call);
void admin_time(struct cmd_call *call);
void admin_wait(struct cmd_call *call);

/* ---- shared by them ---- */

/* HELLO with another way to log in, which replies if it fails. */
typedef bool admin_login(struct cmd_call *call, struct bytes user,
                         struct bytes password);
void admin_hello_with(struct cmd_call *call, admin_login *log_in,
                      bool (*is_logged_in)(const struct cmd_call *call));
void admin_pong(struct cmd_call *call, bool is_subscribed);
/* "-ERR syntax error" */
void admin_syntax_error(struct cmd_call *call);
/* "-ERR unknown subcommand or wrong number of arguments for 'X'...", where
 * args[0] is the container and args[1] is X. */
void admin_usage_error(struct cmd_call *call);
/* What enable-debug-command and its like allow this client: all, none, or
 * those that came over loopback or the unix socket. */
bool admin_is_allowed(const struct cmd_call *call, enum setting id);
/* A client's text for an error message: at most 128 bytes, terminated. */
struct admin_text {
    char text[129];
};
struct admin_text admin_quote(struct bytes data);
/* Only printable ASCII and no spaces: so CLIENT LIST stays readable. */
bool admin_name_ok(struct bytes name);
extern const char ADMIN_BAD_NAME[];
/* Replaces an owned text; an empty value leaves NULL. */
void admin_set_text(char **text, struct bytes value);
/* A pair of a map: name and number. */
void admin_pair_int(struct reply *reply, const char *name, int64_t value);

#endif
