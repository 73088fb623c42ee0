using System;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Tests;

/// <summary>Runs a measurement of the heap, or a replica with a false clock, in a process of its own.</summary>
internal static class Program
{
    internal static string[] Command =>
        [Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet", typeof(Program).Assembly.Location];

    /// <summary>Starts this assembly as a child, and returns what it prints.</summary>
    internal static async Task<string> RunAsync(string measurement)
    {
        ChildResult result = await ChildProcess.RunAsync([.. Command, measurement], timeout: TimeSpan.FromMinutes(5));
        return result.RequireSuccess();
    }

    private static async Task Main(string[] args) => Console.WriteLine(args switch
    {
        [nameof(IdleGroupTests.MeasureAsync)] => string.Join(',', await IdleGroupTests.MeasureAsync()),
        [nameof(WrongClockTests), .. var words] => await WrongClockTests.ServeAsync(words),
        [nameof(Sqlite.SqlDeploymentTests), string root] => await Sqlite.SqlDeploymentTests.RunAsync(root),
        [nameof(Rows.UnrulyCommandTests), string part, string data] =>
            await Rows.UnrulyCommandTests.RunAsync(part, data),
        _ => throw new ArgumentException("There is no such measurement. Run the tests with dotnet test.", nameof(args)),
    });
}
