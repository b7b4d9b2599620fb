/*
 * families.h - the tables of rows, one per family. Each ends with a row
 * without a name.
 */
#ifndef REDIS_COMMAND_FAMILIES_H
#define REDIS_COMMAND_FAMILIES_H

#include "redis/command/command.h"

extern const struct cmd_spec cmd_string_table[];
extern const struct cmd_spec cmd_string_condition_table[];
extern const struct cmd_spec cmd_bitmap_table[];
extern const struct cmd_spec cmd_hyperloglog_table[];
extern const struct cmd_spec cmd_list_table[];
extern const struct cmd_spec cmd_list_pop_table[];
extern const struct cmd_spec cmd_stream_entries_table[];
extern const struct cmd_spec cmd_stream_read_table[];
extern const struct cmd_spec cmd_stream_groups_table[];
extern const struct cmd_spec cmd_stream_pending_table[];
extern const struct cmd_spec cmd_stream_info_table[];
extern const struct cmd_spec cmd_json_read_table[];
extern const struct cmd_spec cmd_json_write_table[];
extern const struct cmd_spec cmd_bloom_table[];
extern const struct cmd_spec cmd_search_table[];
extern const struct cmd_spec cmd_stream_release_table[];
extern const struct cmd_spec cmd_stream_idempotence_table[];
extern const struct cmd_spec cmd_attempt_table[];
extern const struct cmd_spec cmd_batch_table[];
extern const struct cmd_spec cmd_keys_table[];
extern const struct cmd_spec cmd_algebra_table[];
extern const struct cmd_spec cmd_dump_table[];
extern const struct cmd_spec cmd_migrate_table[];
extern const struct cmd_spec cmd_geo_table[];
extern const struct cmd_spec cmd_geo_search_table[];
extern const struct cmd_spec cmd_hash_table[];
extern const struct cmd_spec cmd_hash_expiry_table[];
extern const struct cmd_spec cmd_sample_table[];
extern const struct cmd_spec cmd_scan_table[];
extern const struct cmd_spec cmd_set_table[];
extern const struct cmd_spec cmd_sort_table[];
extern const struct cmd_spec cmd_zset_table[];
extern const struct cmd_spec cmd_zset_pop_table[];
extern const struct cmd_spec cmd_zset_range_table[];
extern const struct cmd_spec cmd_expire_table[];
extern const struct cmd_spec cmd_multi_table[];
extern const struct cmd_spec cmd_script_table[];
extern const struct cmd_spec cmd_branch_table[];
extern const struct cmd_spec cmd_pubsub_table[];
extern const struct cmd_spec cmd_connection_table[];
extern const struct cmd_spec cmd_server_table[];
extern const struct cmd_spec cmd_hotkeys_table[];
extern const struct cmd_spec cmd_acl_table[];
extern const struct cmd_spec cmd_cluster_table[];
extern const struct cmd_spec cmd_introspect_table[];
extern const struct cmd_spec cmd_kula_table[];
extern const struct cmd_spec cmd_kula_control_table[];

#endif
