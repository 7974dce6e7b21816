# Reads the arguments of .ci/nightly, which defines `usage`, `steps` and `affected_by`. Sets `seed`, and selects steps.

refuse() {
  printf '.ci/nightly: %s\n%s\n' "$1" "$usage" >&2
  exit 2
}

is_selected() {
  [[ " $selected " == *" $1 "* || " $selected " == *' all '* ]]
}

select_only() {
  local name names
  IFS=$',\n' read -d '' -ra names <<<"$1"
  [ "${#names[@]}" -gt 0 ] || refuse '--only needs a value'
  for name in "${names[@]}"; do
    [[ " $all_steps" == *" $name "* ]] || refuse "there is no step \"$name\"; the steps are $all_steps"
  done
  selected=${names[*]}
}

select_job() {
  selected=$(
    job() { current=$1; }
    together() { [ "$current" != "$chosen" ] || printf '%s ' "$1"; }
    alone() { together "$1"; }
    chosen=$1 steps
  )
}

select_with() {
  [ "${#selector[@]}" -eq 0 ] || refuse 'give only one job, --since or --only'
  selector=("$@")
}

select_since() {
  local commit path paths
  commit=$(git rev-parse --quiet --verify --end-of-options "$1^{commit}") ||
    refuse "\"$1\" is not a commit of this clone; a shallow clone may need git fetch --unshallow"
  # A moved file counts in both folders. Git puts an unusual path in quotes, and that path then selects every step.
  paths=$(git diff --name-only --no-renames "$commit" -- && git ls-files --others --exclude-standard) || exit 1
  selected=''
  while IFS= read -r path; do
    [ -z "$path" ] || selected+=" $(affected_by "$path")"
    if is_selected all; then
      printf '%s has changed, which can affect every step\n' "$path"
      break
    fi
  done <<<"$paths"
}

print_selection() {
  local name chosen='' left_out=''
  for name in $all_steps; do
    if is_selected "$name"; then chosen+=" $name"; else left_out+=" $name"; fi
  done
  printf 'selected:%s\nleft out:%s\n' "${chosen:- nothing}" "${left_out:- nothing}"
  printf 'seed %d; to repeat a step: .ci/nightly --only STEP %d\n' "$seed" "$seed"
}

seed=''
selector=()
only_lists=''
while [ "$#" -gt 0 ]; do
  case $1 in
    --since=* | --only=*) set -- "$1" "${1%%=*}" "${1#*=}" "${@:2}" ;;
    --since | --only)
      [ -n "${2-}" ] || refuse "$1 needs a value"
      select_with "select_${1#--}" "$2"
      shift
      ;;
    deterministic | servers | programs) select_with select_job "$1" ;;
    --list) only_lists=yes ;;
    -h | --help)
      echo "$usage"
      exit 0
      ;;
    *)
      [[ -z $seed && $1 =~ ^(0|[1-9][0-9]{0,8})$ ]] || refuse "unexpected argument \"$1\""
      seed=$1
      ;;
  esac
  shift
done
if [ -z "$seed" ]; then
  head=$(git rev-parse HEAD) || exit 1
  seed=$((16#${head:0:7}))
fi

all_steps=$(
  together() { printf '%s ' "$1"; }
  alone() { together "$1"; }
  job() { :; }
  steps
)
selected=all
"${selector[@]}"
print_selection
[ -z "$only_lists" ] || exit 0
