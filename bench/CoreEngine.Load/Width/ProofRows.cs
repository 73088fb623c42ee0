using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Load.Ladder;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using NSec.Cryptography;

namespace CoreEngine.Load.Width;

/// <summary>Getting and verifying the proofs of a Raft group with keys.</summary>
internal static class ProofRows
{
    private const int Callers = 64;

    private static readonly Lazy<IReadOnlyList<GroupKeys>> Keys = new(static () => Ed25519Keys.Generate(1, 2, 3));

    internal static IEnumerable<WidthRow> All =>
    [
        new("proof/embedded/256B-1-caller", Figure.Time, stage => GetAsync(stage, 256, 1)),
        new("proof/embedded/256B", Figure.Cpu, stage => GetAsync(stage, 256, Callers)),
        new("proof/embedded/10kB", Figure.Cpu, stage => GetAsync(stage, 10_000, Callers)),
        new("proof/embedded/256B-verify", Figure.Cpu, stage => VerifyAsync(stage, 256)),
        new("proof/embedded/10kB-verify", Figure.Cpu, stage => VerifyAsync(stage, 10_000)),
        new("proof/embedded/excerpt-of-10k", Figure.Cpu, stage => ExcerptAsync(stage, 10_000)),
        new("proof/embedded/excerpt-of-100k", Figure.Cpu, stage => ExcerptAsync(stage, 100_000)),
    ];

    private static Task<Group> OpenAsync(Stage stage) =>
        stage.LeaderAsync(static _ => new EntryCounter(), static at => GroupOptions.Raft(Keys.Value[at]));

    private static async ValueTask<ProofResult> ProveAsync(Group group, byte[] command) =>
        await group.GetProofAsync((await group.ProposeAsync(command)).Coordinate);

    private static Side Proposals(Stage stage, Group group, int callers, byte[] command) =>
        stage.Calls("a proposal", callers, _ => group.ProposeAsync(command), it => it.Outcome == Outcome.Committed);

    private static async Task<Side[]> GetAsync(Stage stage, int bytes, int callers)
    {
        (Group group, byte[] command) = (await OpenAsync(stage), new byte[bytes]);
        return
        [
            stage.Calls(Side.Ours, callers, _ => ProveAsync(group, command), static it => it.IsGranted),
            Proposals(stage, group, callers, command),
        ];
    }

    private static async Task<Side[]> VerifyAsync(Stage stage, int bytes)
    {
        byte[] proof = (await ProveAsync(await OpenAsync(stage), new byte[bytes])).Proof.ToBytes();
        Ed25519 algorithm = SignatureAlgorithm.Ed25519;
        var key = stage.Own(new Key(algorithm));
        byte[] signature = algorithm.Sign(key, proof);
        TrustedKeys trusted = Keys.Value[0].Trusted;
        return
        [
            stage.Plain(Side.Ours, () => CommitProof.Parse(proof).TryVerify(trusted, out _, out _), it => it),
            stage.Plain("one signature", () => algorithm.Verify(key.PublicKey, proof, signature), static it => it),
        ];
    }

    private static async Task<Side[]> ExcerptAsync(Stage stage, int count)
    {
        (Group group, byte[] command) = (await OpenAsync(stage), new byte[100]);
        List<Receipt> receipts = [];
        while (receipts.Count < count)
        {
            receipts.AddRange(
                await Task.WhenAll(Enumerable.Range(0, 1000).Select(_ => group.ProposeAsync(command).AsTask())));
        }

        return
        [
            stage.Calls(Side.Ours, 1, _ => group.GetLogExcerptAsync(Any()), static it => it.IsGranted),
            await stage.RawAsync(1, command),
        ];

        LineCoordinate Any() => receipts[Random.Shared.Next(count)].Coordinate;
    }
}
