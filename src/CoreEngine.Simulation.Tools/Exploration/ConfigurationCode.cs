using System.Linq;
using System.Numerics;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Simulation.Exploration;

/// <summary>Encodes a configuration of equal voters, and the outgoing voters if joint, as an integer. Counts majorities
/// independently, to check the core.</summary>
/// <remarks>Bit r-1 stands for replica r. 0 is no configuration.</remarks>
internal static class ConfigurationCode
{
    /// <summary>Greater than every command ID.</summary>
    internal const int Mark = 1 << 24;

    private const int HalfBits = 8;
    private const int HalfMask = (1 << HalfBits) - 1;

    internal static int Of(Configuration configuration)
    {
        if (configuration.Epoch == 0)
        {
            return 0;
        }

        int code = Mark;
        foreach (ConfigurationMember member in configuration.Members)
        {
            int bit = 1 << (int)(member.Replica - 1);
            code |= member.IsVoter ? bit : 0;
            code |= member.IsOutgoingVoter ? bit << HalfBits : 0;
        }

        return code;
    }

    /// <summary>Whether the code represents a configuration.</summary>
    internal static bool IsOne(int code) => (code & Mark) != 0;

    /// <summary>Whether the configuration is joint.</summary>
    internal static bool IsJoint(int code) => ((code >> HalfBits) & HalfMask) != 0;

    /// <summary>Whether the replicas are a majority of the voters, in both halves if joint.</summary>
    /// <param name="replicas">Bit r-1 stands for replica r.</param>
    internal static bool Decides(int code, ulong replicas)
    {
        int outgoing = (code >> HalfBits) & HalfMask;
        return IsOne(code) && IsMajority(code & HalfMask, replicas)
            && (outgoing == 0 || IsMajority(outgoing, replicas));
    }

    internal static string Describe(int code)
    {
        int outgoing = (code >> HalfBits) & HalfMask;
        return outgoing == 0 ? Names(code & HalfMask) : $"{Names(outgoing)}>{Names(code & HalfMask)}";
    }

    private static bool IsMajority(int half, ulong replicas) =>
        2 * BitOperations.PopCount((ulong)half & replicas) > BitOperations.PopCount((uint)half);

    private static string Names(int half) =>
        $"{{{string.Concat(Enumerable.Range(1, HalfBits).Where(replica => ((half >> (replica - 1)) & 1) != 0))}}}";
}
