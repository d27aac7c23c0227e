#include "wire/kafka/errors.h"

#include "base/types.h"

static const struct {
    int code;
    const char *name;
} errors[] = {
#define ERROR(code, name) {code, #name},
#include "wire/kafka/messages/errors.def"
};

const char *kafka_error_name(int code)
{
    for (size_t i = 0; i < ARRAY_LEN(errors); i++)
        if (errors[i].code == code) return errors[i].name;
    return "UNKNOWN_ERROR_CODE";
}
