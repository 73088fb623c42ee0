using System;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>A statement followed by one member's signature.</summary>
internal readonly struct SignedStatement(in Statement statement, ReadOnlySpan<byte> signature)
{
    internal const int Bytes = Statement.Bytes + Signature.Bytes;

    public readonly Statement Statement = statement;
    public readonly Signature Signature = Signature.Read(signature);

    internal static bool TryRead(scoped ref ReadOnlySpan<byte> source, out SignedStatement signed)
    {
        signed = default;
        if (source.Length < Bytes || !Statement.TryRead(ref source, out Statement statement))
        {
            return false;
        }

        signed = new SignedStatement(statement, source);
        source = source[Signature.Bytes..];
        return true;
    }

    internal void WriteTo(ByteList target)
    {
        Statement.Write(target.Extend(Statement.Bytes));
        target.Append(Signature);
    }
}
