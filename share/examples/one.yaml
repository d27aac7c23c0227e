# A single durable node for programs on this machine.
# `quorate config example` prints all settings. `quorate config check FILE` validates this file.
dir: /var/lib/quorate
host: 127.0.0.1
memory: 1GB
# kafka: 127.0.0.1:9092
