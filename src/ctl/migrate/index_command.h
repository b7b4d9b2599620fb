/*
 * index_command.h - the arguments of the FT.CREATE that would make a search
 * index again. They are kept as words of bus/wire.h, the index's name first.
 */
#ifndef CTL_MIGRATE_INDEX_COMMAND_H
#define CTL_MIGRATE_INDEX_COMMAND_H

#include "ctl/migrate/pipeline.h"

/* Append the words for a reply to FT.INFO of Kula, Redis or Valkey. Options
 * that change results are kept even if Kula lacks them, so that it refuses the
 * index instead of making a different one. */
void index_command_from_info(struct bytes name, const redisReply *info,
                             struct buf *words);
struct bytes index_command_name(struct bytes words);

enum index_creation { INDEX_CREATED, INDEX_EXISTED, INDEX_REFUSED };

/* Send it through an empty pipeline. A refusal is reported with meter_note(),
 * or is the pipeline's failure. */
enum index_creation index_command_run(struct pipeline *ring,
                                      struct bytes words);
/* Tell the user about INDEX_EXISTED. */
void index_command_note_kept(struct bytes words);

#endif
