#!/usr/bin/env bash
# The script `grade`. npm runs it in the root of the project, and keeps the caller's folder in INIT_CWD.
#
# The grader runs in the caller's folder if it is given a relative path to read. It stays in the root if it is given
# none, or one that exists only there.

. "$(dirname -- "${BASH_SOURCE[0]}")/ready.sh"

caller=${INIT_CWD:-$root}
folder=$root
previous=''
for word in "$@"; do
  case $word in
    --*=*) flag=${word%%=*} path=${word#*=} ;;
    *) flag=$previous path=$word ;;
  esac
  previous=$word
  case $flag in --cwd | --submissions | --rubric | --start-lines) ;; *) continue ;; esac
  case $path in /* | '~' | '~/'*) continue ;; esac
  if [ -e "$root/$path" ] && [ ! -e "$caller/$path" ]; then
    folder=$root
    break
  fi
  folder=$caller
done

cd -- "$folder"
exec node "$root/dist/chaos/grade/main.js" "$@"
