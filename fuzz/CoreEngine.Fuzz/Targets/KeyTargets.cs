using System;
using System.Collections.Generic;
using System.IO;
using System.Security.Cryptography;
using System.Text;
using CoreEngine.Crypto;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Fuzz.Targets;

/// <summary>Key files, key rings, and the messages of threshold signing and key generation.</summary>
internal static class KeyTargets
{
    private const int RequestHeaderBytes = FrostSigner.HeaderBytes + Digest.Bytes + sizeof(ulong);

    private static readonly SigningKey Key = SigningKey.FromPem(
        Pem.Write("PRIVATE KEY", [.. Convert.FromHexString("302e020100300506032b657004220420"), .. new byte[32]]));

    private static readonly KeyRing Ring = SimulatedSignatures.Keys(1, 1, 2).Trusted.CreateRing(default);
    private static readonly KeyGeneration Own = new(Ring, 1, SimulatedSignatures.Signer(1), [1]);
    private static readonly KeyGeneration Other = new(Ring, 2, SimulatedSignatures.Signer(2), [2]);
    private static readonly byte[][] First = [Own.FirstRound(), Other.FirstRound()];
    private static readonly byte[][] Second = [Own.SecondRound(First), Other.SecondRound(First)];
    private static readonly FrostShare Share = Own.Finish(First, Second);

    internal static IReadOnlyList<Target> List { get; } =
    [
        Text("private-key", static text => SigningKey.FromPem(text).Dispose(), Key.ExportPem()),
        Text("member-keys", static text => Pem.ReadMembers(text), Pem.Write(MemberKey.Create(1, Key))),
        new(
            "member-key-text",
            static bytes => MemberKey.TryParse(Encoding.Latin1.GetString(bytes), out _),
            [Encoding.ASCII.GetBytes(Ring[0].ToString())]),
        new("key-ring", static bytes => KeyRing.TryRead(Ring.Scheme, default, bytes, out _), [EncodedRing()]),
        new("frost-share", static bytes => FrostShare.Read(bytes) is not null, [Share.ToArray()]),
        new("frost-signing", Sign, SigningSeeds()),
        new("frost-dkg", Generate, [First[1][..^Signature.Bytes], Second[1][..^Signature.Bytes]]),
    ];

    private static Target Text(string name, Action<string> parse, string seed) =>
        new(name, bytes => Accepts(parse, Encoding.Latin1.GetString(bytes)), [Encoding.ASCII.GetBytes(seed)]);

    private static bool Accepts<T>(Action<T> parse, T input)
    {
        try
        {
            parse(input);
            return true;
        }
        catch (InvalidDataException)
        {
            return false;
        }
    }

    private static byte[] EncodedRing()
    {
        byte[] bytes = new byte[Ring.EncodedBytes];
        Ring.Write(bytes);
        return bytes;
    }

    /// <summary>Signs the input as the other member's message of each round.</summary>
    private static bool Generate(ReadOnlySpan<byte> body) =>
        Accepts(static message => Own.SecondRound([First[0], message]), Other.Sign(1, body))
        || Accepts(static message => Own.Finish(First, [Second[0], message]), Other.Sign(2, body));

    private static byte[] Message(FrostMessage kind, params byte[] body) => [(byte)kind, .. new byte[8], .. body];

    private static byte[][] SigningSeeds()
    {
        byte[] pair = [.. Share.GroupPoint.ToArray(), .. Share.GroupPoint.ToArray()];
        return
        [
            Message(FrostMessage.Invite),
            Message(FrostMessage.Reply, [.. pair, .. new byte[Digest.Bytes + Scalar.Bytes]]),
            Message(FrostMessage.Request, [.. SHA256.HashData("root"u8), 3, .. new byte[7], .. pair, .. pair]),
        ];
    }

    /// <summary>Delivers the input, then again with the random values that it could not have guessed.</summary>
    private static bool Sign(ReadOnlySpan<byte> bytes)
    {
        var host = new Host();
        IThresholdSigner signer = Share.Start(host);
        signer.Receive(2, bytes);
        signer.Approve(0, "root"u8);
        signer.Coordinate(0);
        bool isValid = signer.Receive(2, bytes);
        byte[] next = bytes.ToArray();
        (byte[] value, int offset) = next is [(byte)FrostMessage.Request, ..]
            ? (host.LastBody, RequestHeaderBytes)
            : (SHA256.HashData(host.LastBody), FrostSigner.HeaderBytes + Commitment.Bytes);
        _ = value.AsSpan().TryCopyTo(next.AsSpan(int.Min(offset, next.Length)));
        signer.Receive(2, next);
        return isValid;
    }

    private sealed class Host : IThresholdHost
    {
        internal byte[] LastBody { get; private set; } = [];

        public void Send(uint replica, ReadOnlySpan<byte> message) =>
            LastBody = [.. message[FrostSigner.HeaderBytes..]];

        public void Signed(ulong height, ReadOnlySpan<byte> signature) =>
            throw new InvalidOperationException("One share made a signature that needs two.");

        public void Misbehaved(uint replica) => Invariant.Holds(replica == 2);
    }
}
