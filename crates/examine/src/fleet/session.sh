# Runs one command after the other on the other side of ssh, so that they share a connection. It ends with its input.
#   there -> here  a line with the mark and the quoted arguments of the script
#   here -> there  the output of the script, the mark, and its exit code as one digit
# Any code that is not one of swarm-doctor ends the session, because a part of the program may be left in the input.
script=$1 mark=$2
while IFS= read -r line; do
    case $line in
    "$mark "*) eval "set -- ${line#* }" ;;
    *) exit 75 ;;
    esac
    sh -c "$script" swarm-doctor "$@"
    status=$?
    [ "$status" -le 5 ] || exit "$status"
    printf %s%s "$mark" "$status"
done
