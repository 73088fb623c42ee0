using System;
using System.Buffers.Binary;

namespace CoreEngine.Model.Signing;

/// <summary>Fast, deterministic signatures for simulation: the key and a checksum. Anyone can forge them.</summary>
internal sealed class SimulatedSignatures : ISignatureScheme
{
    internal static SimulatedSignatures Instance { get; } = new();

    public IVerifier? Import(VerifyingKey key) => key == default ? null : new SimulatedKey(key);

    /// <param name="generation">Selects another key of the same replica.</param>
    internal static ISigner Signer(uint replica, uint generation = 0)
    {
        Span<byte> key = stackalloc byte[VerifyingKey.Bytes];
        new Digest(replica, generation, 0, 1).Write(key);
        return new SimulatedKey(VerifyingKey.Read(key));
    }

    internal static MemberKey Member(uint replica, uint generation = 0) =>
        MemberKey.Create(replica, Signer(replica, generation));

    internal static GroupKeys Keys(uint replica, params ReadOnlySpan<uint> initialMembers)
    {
        MemberKey[] members = Array.ConvertAll(initialMembers.ToArray(), member => Member(member));
        return new GroupKeys(replica, Signer(replica), new TrustedKeys(Instance, members, []));
    }

    private sealed class SimulatedKey(VerifyingKey key) : ISigner, IVerifier
    {
        public VerifyingKey Key => key;

        public void Sign(ReadOnlySpan<byte> message, Span<byte> signature)
        {
            ulong sum = (ulong)message.Length;
            for (; message.Length >= sizeof(ulong); message = message[sizeof(ulong)..])
            {
                sum = Mix(sum ^ BinaryPrimitives.ReadUInt64LittleEndian(message));
            }

            foreach (byte value in message)
            {
                sum = Mix(sum ^ value);
            }

            new Digest(sum, sum, sum, sum).Write(signature);
            key.Write(signature[Digest.Bytes..]);
        }

        public bool Verify(ReadOnlySpan<byte> message, ReadOnlySpan<byte> signature)
        {
            Signature expected = default;
            Sign(message, expected);
            return signature.SequenceEqual(expected);
        }

        private static ulong Mix(ulong value) =>
            Math.BigMul(value ^ 0xA0761D6478BD642F, 0x9E3779B97F4A7C15, out ulong low) ^ low;
    }
}
