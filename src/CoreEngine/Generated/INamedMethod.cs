using System;
using System.Threading.Tasks;

namespace CoreEngine.Generated;

/// <summary>A command or query as another process calls it. Its arguments are a JSON object, and its result is JSON.
/// </summary>
/// <remarks>Both calls read their arguments strictly, and throw a JsonException before anything has run.</remarks>
internal interface INamedMethod
{
    bool IsQuery { get; }

    /// <summary>The arguments that this release reads. Empty if it does not say.</summary>
    byte[] Shape { get; }

    ValueTask<CommandResult<byte[]>> ProposeAsync(Group group, ReadOnlySpan<byte> arguments, IdempotencyKey key);

    /// <returns>A function for the state machine's thread.</returns>
    Func<IStateMachine, byte[]> BindQuery(ReadOnlySpan<byte> arguments);

    /// <summary>A result without the parts that only a .NET client reads.</summary>
    byte[] ToPlainJson(byte[] result) => result;
}
