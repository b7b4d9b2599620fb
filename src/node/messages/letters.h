/*
 * letters.h - pass a letter of mail.h to the module that reads its kind.
 */
#ifndef NODE_MESSAGES_LETTERS_H
#define NODE_MESSAGES_LETTERS_H

#include "node/services/service/mail.h"

void letters_read(struct worker *worker, struct bytes letters);
/* Post the turn's letters and wake-ups, and read the worker's own. */
void letters_turn_end(struct worker *worker);

#endif
