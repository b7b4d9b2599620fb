/*
 * log_manifest.h - store a log directory's manifest and check its segments.
 *
 * A segment is listed only after it is synced, and unlisted before it is
 * removed. So no crash leaves a manifest that names a segment which is absent.
 */
#ifndef SYSTEM_OS_DISK_LOG_MANIFEST_H
#define SYSTEM_OS_DISK_LOG_MANIFEST_H

#include "storage/log/manifest.h"

#define LOG_MANIFEST_FILE "kula.manifest"

/* Initialise `manifest` from the directory and set the state of each entry.
 * Changes no file and may run beside a server. Without a manifest for these
 * segments, only zero-length files before a used one are found. Returns false
 * if the manifest is damaged or unreadable; it then counts as absent. */
bool log_manifest_check(int dir_fd, struct manifest *manifest);

/* List a segment whose first `bytes` are synced, unless it lacks a header or is
 * already listed as lost. Does not save. */
void log_manifest_add(int dir_fd, struct manifest *manifest, uint64_t id,
                      uint64_t bytes, bool has_end);

/* Replace the file durably. If that fails, remove it, so that a full disk can
 * still be compacted. Return an errno if the old file may remain, else 0. */
int log_manifest_save(int dir_fd, const struct manifest *manifest);

struct log_reads;
struct log_task;

/* Carry out LOG_TASK_REPLACE. Return an errno, or 0. */
int log_manifest_replace(int dir_fd, struct manifest *manifest,
                         struct log_reads *reads, struct log_task *task);

#endif
