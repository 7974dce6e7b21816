#!/usr/bin/env bash
# Makes the autograder of a Gradescope assignment: one zip file to upload.
#
#   bash scripts/gradescope-zip.sh --start './server {config} {id}' [--packages 'g++ make'] [--rubric FILE] [--out autograder.zip] [flags...]
#
# All other flags are those of run-tester.sh, such as --build, --assignment and --budget: each submission is graded with them.
# It holds the grader of the student kit, and two scripts that Gradescope runs: setup.sh once, when it makes the image, and
# run_autograder for each submission, in a folder where the submission is /autograder/submission.
#
# This script must run on macOS, which has bash 3.2.

set -eu

usage="usage: gradescope-zip.sh --start LINE [--packages LIST] [--rubric FILE] [--out FILE] [flags of run-tester.sh...]"
rubric='' out=autograder.zip packages='' flags=()
die() {
  printf 'gradescope-zip: %s\n' "$*" >&2
  exit 2
}

while [ $# -gt 0 ]; do
  case $1 in
    -h | --help)
      printf '%s\n' "$usage"
      exit 0
      ;;
    --rubric=* | --out=* | --packages=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;;
    --rubric | --out | --packages)
      [ -n "${2-}" ] || die "$1 needs a value"
      case $1 in
        --rubric) rubric=$2 ;;
        --out) out=$2 ;;
        --packages) packages="$packages $2" ;;
      esac
      shift 2
      ;;
    --cwd | --cwd=* | --submissions | --submissions=* | --gradescope | --gradescope=*)
      die "${1%%=*} is not for Gradescope, which says where a submission is"
      ;;
    --only | --only=*) die '--only gives no score: use --part, or set the weights of the other assertions to 0 in a rubric' ;;
    --until-failure) die '--until-failure never ends for a correct server' ;;
    --print-rubric) die '--print-rubric grades nothing: give it to run-tester.sh' ;;
    *)
      flags+=("$1")
      shift
      ;;
  esac
done

case " ${flags[*]-} " in
  *' --start '* | *' --start='*) ;;
  *) die "--start is missing, as in --start 'python3 server.py {config} {id}'" ;;
esac
packages=$(printf '%s\n' "$packages" | tr ', \t' '\n\n\n' | sed '/^$/d')
if [ -n "$packages" ] && wrong=$(printf '%s\n' "$packages" | LC_ALL=C grep -v '^[a-z0-9][a-zA-Z0-9+.:=~-]*$'); then
  die "--packages: $wrong is not the name of a Debian package: write them as in --packages 'g++ make'"
fi
[ ! -e "$out" ] || [ -f "$out" ] || die "--out: $out is not a file: give a name such as autograder.zip"
[ -w "$(dirname -- "$out")" ] || die "--out: the folder of $out does not exist, or is not writable"
command -v python3 >/dev/null || die 'python3 is needed to make the zip file'

root=$(CDPATH='' cd -P -- "$(dirname -- "${BASH_SOURCE[0]}")/.." && pwd)
# Flags that the grader refuses here would be refused for every submission.
"$root/run-tester.sh" "${flags[@]}" ${rubric:+--rubric "$rubric"} --print-rubric >/dev/null || exit 2

# Neither a partial zip file nor that of an earlier run may be left to be uploaded.
scratch=$(mktemp -d) is_whole=''
finish() {
  rm -rf "$scratch"
  [ -z "$is_whole" ] || return 0
  rm -f -- "$out"
  die "$out could not be made, see above"
}
trap finish EXIT
trap 'exit 2' HUP INT TERM

# A submission can read these files. The kit's Raft page is not among them, because it contains a working Raft.
work=$scratch/source
grader=dist/chaos/grade/main.js
node "$root/scripts/studentKit.mjs" "$scratch/kit" >/dev/null
mkdir -p "$work/surfstore/${grader%/*}"
for path in "$grader" package.json LICENSE THIRD-PARTY-LICENSES; do cp "$scratch/kit/$path" "$work/surfstore/$path"; done
[ -z "$rubric" ] || cp -- "$rubric" "$work/rubric.yaml"
printf '%s\0' "${flags[@]}" >"$work/flags"
printf '%s\n' "$packages" >"$work/packages"

cat >"$work/setup.sh" <<'SETUP'
#!/usr/bin/env bash
# Runs once, as root, when Gradescope makes the image.
set -eu -o pipefail
cd "${AUTOGRADER:-/autograder}/source"
# Some packages, such as tzdata, would wait for an answer.
export DEBIAN_FRONTEND=noninteractive
apt-get update
apt-get install -y --no-install-recommends ca-certificates curl xz-utils python3
# With what they recommend: gcc only recommends the headers of the C library.
xargs -r apt-get install -y <packages
if ! command -v node >/dev/null || [ "$(node -p 'process.versions.node.split(".")[0]')" -lt 20 ]; then
  curl -fsSL https://deb.nodesource.com/setup_20.x | bash -
  apt-get install -y nodejs
fi
# An image in which the grader does not run must fail now, and not for each submission.
node surfstore/dist/chaos/grade/main.js --print-rubric >/dev/null
SETUP

cat >"$work/run_autograder" <<'RUN'
#!/usr/bin/env bash
# Runs for each submission, and always leaves /autograder/results/results.json behind.
set -u
autograder=${AUTOGRADER:-/autograder}
source=$autograder/source
results=$autograder/results
mkdir -p "$results"
export LANG=${LANG:-C.UTF-8}
flags=()
while IFS= read -r -d '' flag; do flags+=("$flag"); done <"$source/flags"
[ ! -f "$source/rubric.yaml" ] || flags+=(--rubric "$source/rubric.yaml")
# The last of --confine and --no-confine counts.
node "$source/surfstore/dist/chaos/grade/main.js" --confine "${flags[@]}" --cwd "$autograder/submission" \
  --gradescope "$results/results.json" --out "$results/report" 2>"$results/stderr"
cat "$results/stderr" >&2
if [ ! -s "$results/results.json" ]; then
  python3 - "$results/stderr" >"$results/results.json" <<'FAILED'
import json
import sys

reason = open(sys.argv[1], errors="replace").read(2000)
print(json.dumps({"score": 0, "output": "The grader itself failed: please tell your instructor.\n" + reason}))
FAILED
fi
RUN
chmod +x "$work/setup.sh" "$work/run_autograder"

# Gradescope needs the scripts executable: Python's zipfile keeps the modes that `zip` would, and is there more often.
python3 - "$work" "$out" <<'ZIP'
import os
import sys
import zipfile

work, out = sys.argv[1:]
with zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as archive:
    for folder, _, names in os.walk(work):
        for name in sorted(names):
            path = os.path.join(folder, name)
            info = zipfile.ZipInfo.from_file(path, os.path.relpath(path, work))
            info.compress_type = zipfile.ZIP_DEFLATED
            with open(path, "rb") as content:
                archive.writestr(info, content.read())
ZIP
# The zip file is whole if the grader in it runs, away from this tree, and accepts the flags and the rubric.
python3 -c 'import sys, zipfile; zipfile.ZipFile(sys.argv[1]).extractall(sys.argv[2])' "$out" "$scratch/unpacked"
node "$scratch/unpacked/surfstore/$grader" "${flags[@]}" ${rubric:+--rubric "$scratch/unpacked/rubric.yaml"} --print-rubric >/dev/null
is_whole=yes
printf 'gradescope-zip: %s, %s KB: upload it under "Configure Autograder"\n' "$out" "$(($(wc -c <"$out") / 1024))"
