#include "wire/http/message.h"

static const struct {
    u32 status;
    const char *text;
} faults[] = {
#define HTTP_FAULT_ROW(name, status, text) [name] = {status, text},
    HTTP_FAULT_LIST(HTTP_FAULT_ROW)
#undef HTTP_FAULT_ROW
};

const char *http_fault_text(enum http_fault fault) { return faults[fault].text; }
u32 http_fault_status(enum http_fault fault) { return faults[fault].status; }

static bool is_blank(u8 c) { return c == ' ' || c == '\t'; }

bool http_fields_next(struct http_fields *rest, struct http_field *out)
{
    str text = rest->text;

    if (!text.len) return false;
    const u8 *colon = memchr(text.at, ':', text.len), *end = memchr(text.at, '\n', text.len);
    if (!colon || !end || colon > end) return false;
    rest->text = str_from(end + 1, text.len - (size_t)(end + 1 - text.at));

    const u8 *value = colon + 1;
    while (value < end && is_blank(*value)) value++;
    while (value < end && is_blank(end[-1])) end--;
    out->name = str_from(text.at, (size_t)(colon - text.at));
    out->value = str_from(value, (size_t)(end - value));
    return true;
}

str http_fields_get(struct http_fields fields, const char *name)
{
    struct http_field field;
    str value = {0};

    while (http_fields_next(&fields, &field))
        if (str_is_word(field.name, name)) value = field.value;
    return value;
}

bool http_is_token(str text)
{
    for (size_t i = 0; i < text.len; i++) {
        u8 c = text.at[i];
        if (((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '-') continue;
        if (c <= ' ' || c >= 127 || strchr("\"(),/:;<=>?@[\\]{}", c)) return false;
    }
    return text.len > 0;
}

bool http_is_field_value(str text)
{
    for (size_t i = 0; i < text.len; i++) {
        u8 c = text.at[i];
        if ((c < ' ' && c != '\t') || c == 127) return false;
    }
    return true;
}

const char *http_reason(u32 status)
{
    switch (status) {
    case 100: return "Continue";
    case 200: return "OK";
    case 204: return "No Content";
    case 304: return "Not Modified";
    case 307: return "Temporary Redirect";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 413: return "Content Too Large";
    case 414: return "URI Too Long";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 501: return "Not Implemented";
    case 502: return "Bad Gateway";
    case 503: return "Service Unavailable";
    case 504: return "Gateway Timeout";
    default: return "";
    }
}

bool http_status_has_body(u32 status) { return status >= 200 && status != 204 && status != 304; }
