# A policy that compares the tree before and after a transaction.
package main

deny contains "create the release and its notes together" if grove.existsBefore("/notes") == grove.existsAfter("/notes")

deny contains "raise the version" if grove.getAfter("/version") <= grove.getBefore("/version")

deny contains "add one release at a time" if count(grove.childrenAfter("/releases")) > count(grove.childrenBefore("/releases")) + 1
