/*
 * letters.h - pass a letter of mail.h to the module that reads its kind.
 */
#ifndef NODE_MESSAGES_LETTERS_H
#define NODE_MESSAGES_LETTERS_H

#include "node/messages/mail.h"

/* Return false for a wake-up of a blocked client, or an unknown kind. */
bool letters_dispatch(struct worker *worker, const struct letter *letter);

#endif
