using System;
using System.Diagnostics.CodeAnalysis;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>The result of <see cref="Group.GetProofAsync"/>.</summary>
/// <param name="Proof">The proof, or null for a refusal.</param>
/// <param name="Refusal">Why there is no proof.</param>
public readonly record struct ProofResult(CommitProof? Proof, Refusal Refusal)
{
    private readonly CommitProof? _proof = Proof;

    /// <summary>Whether there is a proof. If not, see <see cref="Refusal"/>.</summary>
    public bool IsGranted => _proof is not null;

    /// <summary>The proof.</summary>
    /// <exception cref="InvalidOperationException">The request was refused. The message says why.</exception>
    [NotNull]
    public CommitProof? Proof { get => _proof ?? throw Failure(); init => _proof = value; }

    /// <summary>Returns this result if it has a proof.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public ProofResult EnsureSuccess() => IsGranted ? this : throw Failure();

    /// <summary>Formats the outcome with any refusal.</summary>
    public override string ToString() => IsGranted ? "Granted" : $"Refused ({Refusal})";

    private InvalidOperationException Failure() => new(ToString());
}
