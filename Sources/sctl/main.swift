// sctl: Stellar's command line. The commands are in the StellarCLI library.

import StellarCLI

SctlMain.main()
