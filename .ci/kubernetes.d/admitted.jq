# Takes the objects of the cluster $cluster and of its neighbors. Prints a line for each of their pods that the cluster's
# NetworkPolicy protects or admits: the name of the workload, and the ports that it can reach.
def selects($labels): (.matchLabels // {} | to_entries) - ($labels | to_entries) == [];

(.[] | select(.kind == "NetworkPolicy" and .metadata.name == $cluster).spec) as $policy
| .[]
| (select(.kind == "Pod") // (.spec.jobTemplate // .).spec.template // empty).metadata.labels as $labels
| [($policy.podSelector | select(selects($labels)) | "protected"),
   ($policy.ingress[] | select(.from // [] | . == [] or any(.podSelector | selects($labels))) | .ports[]?.port // "all")] as $ports
| select($ports != [])
| "\(.metadata.name) \($ports | join(" "))"
