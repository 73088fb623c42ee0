using System.Threading;
using CoreEngine.Crypto;
using CoreEngine.Model.Signing;

namespace CoreEngine.Cli.Keys;

/// <summary>A running replica's keys. Thread-safe. Unusable files throw <see cref="BadInputException"/>.</summary>
internal sealed class ServedKeys(string directory, uint replica)
{
    private readonly Lock _lock = new();

    internal GroupKeys Keys { get; } = KeyInput.Read(() => KeyFiles.Load(directory, replica));

    /// <summary>Loads new private keys and shares, and returns the newest key.</summary>
    internal MemberKey Reload() => KeyInput.Read(() =>
    {
        lock (_lock)
        {
            KeyFiles.Reload(directory, Keys);
            return Keys.Member;
        }
    });
}
