// Every target that imports another package depends on this one, so this error replaces "no such module".
#if !Compose
#error(
    "Only StellarCore works without traits. Add traits: [\"Libraries\"] to your dependency on Stellar, or [\"Compose\"]."
)
#endif
