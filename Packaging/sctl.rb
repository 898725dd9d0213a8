# The Homebrew formula for sctl. `make dist` fills in the version and the downloads.
class Sctl < Formula
  desc "Deploy Compose projects to your own servers with Stellar"
  homepage "@URL@"
  version "@VERSION@"
  license "MIT"

  # Apple's rsync cannot send only the changed parts of an image layer.
  depends_on "rsync"

@DOWNLOADS@

  def install
    bin.install "bin/sctl"
    share.install "share/stellar"
    doc.install Dir["share/doc/stellar/*"]
    man1.install "share/man/man1/sctl.1.gz"
    bash_completion.install "share/bash-completion/completions/sctl"
    zsh_completion.install "share/zsh/vendor-completions/_sctl"
    fish_completion.install "share/fish/vendor_completions.d/sctl.fish"
  end

  test do
    assert_match version.to_s, shell_output("#{bin}/sctl --version")
  end
end
