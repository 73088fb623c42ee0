using System.ComponentModel;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Nemesis.Machine;

/// <summary>Runs the programs that make and unmake faults.</summary>
internal static class Shell
{
    /// <summary>Runs a program to its end.</summary>
    /// <exception cref="ClusterException">It failed, with its last words.</exception>
    internal static void Run(string program, params string[] arguments)
    {
        if (TryRun(out string words, program, arguments) is false)
        {
            throw new ClusterException($"{program} {string.Join(' ', arguments)}: {words}");
        }
    }

    /// <summary>Runs a program to its end; false when it is missing or fails, with what it said.</summary>
    internal static bool TryRun(out string words, string program, params string[] arguments)
    {
        try
        {
            ChildResult result = ChildProcess.Run([program, .. arguments]);
            words = (string.IsNullOrWhiteSpace(result.Errors) ? result.Output : result.Errors).Trim();
            return result.ExitCode == 0;
        }
        catch (Win32Exception error)
        {
            words = error.Message;
            return false;
        }
    }
}
