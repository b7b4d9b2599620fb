/*
 * compare.h - equality, order and arithmetic of JSON values.
 */
#ifndef STORAGE_TYPES_JSON_COMPARE_H
#define STORAGE_TYPES_JSON_COMPARE_H

#include "storage/types/json/doc.h"

/* Numbers are equal by value, and objects regardless of order. The work is
 * subtracted from *steps, and the result is false once that is negative. */
bool doc_equal(const struct doc_value *one, const struct doc_value *other,
               int64_t *steps);
/* Only two numbers or two strings have an order. */
bool doc_less(const struct doc_value *one, const struct doc_value *other,
              int64_t *steps);

enum doc_operator { DOC_ADD, DOC_MULTIPLY, DOC_POWER };

/* Two integers give an integer, except with a negative exponent. Return false
 * if the result has no representation. */
bool doc_calculate(enum doc_operator operation, const struct doc_value *left,
                   const struct doc_value *right, struct doc_value *out);

#endif
