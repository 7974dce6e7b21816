# Increments a counter with etcdctl, and compares it with its own count. Usage: bash counter.sh wrong|correct SECONDS

ctl() { etcdctl --command-timeout 2s "$@" 2>/dev/null; }
read_counter() { until ctl get counter --print-value-only; do sleep 0.1; done; }
swap() { printf 'value("counter") = "%s"\n\nput counter %s\n\n\n' "$1" $(($1 + 1)) | ctl txn; }

# Takes an error for a refusal, and so starts again from the new value.
wrong() { until [[ $(swap "$(read_counter)") == SUCCESS* ]]; do echo 'refused; trying again'; done; }

# Repeats the same swap until it is answered. There is no other writer, so a refusal means that it was applied before.
correct() {
  local value
  value=$(read_counter)
  until swap "$value" >/dev/null; do echo 'no answer; sending it again'; done
}

until printf 'version("counter") = "0"\n\nput counter 0\n\n\n' | ctl txn >/dev/null; do sleep 0.1; done
# On a slow machine, the time alone may be too short for an answer to be lost.
for ((count = 0; SECONDS < $2 || count < 30; count++)); do
  "$1"
  sleep 0.1
done
stored=$(read_counter)
echo "counted $count, stored $stored"
[ "$stored" = "$count" ]
