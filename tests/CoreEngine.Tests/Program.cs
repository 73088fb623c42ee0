using System;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Tests;

/// <summary>Runs a measurement of the heap in a process that has run no other test.</summary>
internal static class Program
{
    /// <summary>Starts this assembly as a child, and returns what it prints.</summary>
    internal static async Task<string> RunAsync(string measurement)
    {
        string dotnet = Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet";
        ChildResult result = await ChildProcess.RunAsync(
            [dotnet, typeof(Program).Assembly.Location, measurement], timeout: TimeSpan.FromMinutes(5));
        return result.RequireSuccess();
    }

    private static async Task Main(string[] args) => Console.WriteLine(args switch
    {
        [nameof(IdleGroupTests.MeasureAsync)] => string.Join(',', await IdleGroupTests.MeasureAsync()),
        _ => throw new ArgumentException("There is no such measurement. Run the tests with dotnet test.", nameof(args)),
    });
}
