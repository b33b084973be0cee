/* wire_member_fields.h: the fields of MEMBERS, CHANGE, POSITION and their replies, for
 * wire_frames.c. */
#ifndef TESTS_CLI_WIRE_MEMBER_FIELDS_H
#define TESTS_CLI_WIRE_MEMBER_FIELDS_H

#include "engine/wire/wire.h"

/* Print the fixed part and the payload of a frame of one of these kinds. */
void put_member_frame(const struct wire_frame *frame);

#endif
