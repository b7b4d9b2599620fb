/*
 * sync.h - get a backup through the contacted node alone, with SYNC. That node
 * collects it over the bus (backup/rdb_sync.h).
 */
#ifndef CTL_BACKUP_SYNC_H
#define CTL_BACKUP_SYNC_H

#include "ctl/migrate/failure.h"
#include "ctl/migrate/meter.h"
#include "storage/rdb/item.h"

/* Visit the backup's items. Returns false after setting the failure. */
bool sync_read_backup(const struct ctl *ctl, rdb_visitor *visit, void *context,
                      struct meter *meter, struct failure *failure);

#endif
