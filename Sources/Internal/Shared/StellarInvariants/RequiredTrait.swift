// Every target that imports another package depends on this one, so this error replaces "no such module".
#if !Libraries
#error("Only StellarCore works without traits. Add traits: [\"Libraries\"] to your dependency on Stellar.")
#endif
